use std::sync::Arc;

use raftsman_metadata::{Operation, Resource};

use crate::decide::context::Situation;

/// The client of a forwarded request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Client {
    /// `User:name`; `None` if the broker asks for itself, which may do everything.
    pub principal: Option<Arc<str>>,
    pub listener: Arc<str>,
    pub address: Arc<str>,
}

impl Client {
    /// A broker that asks on its own behalf.
    pub fn broker() -> Client {
        Client { principal: None, listener: "".into(), address: "".into() }
    }
}

/// The situation, the client and the API version of a forwarded request.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) situation: &'a Situation<'a>,
    pub(super) client: &'a Client,
    pub(super) version: i16,
}

impl Call<'_> {
    pub(super) fn is_authorized(&self, operation: Operation, resource: Resource<'_>) -> bool {
        let principal = self.client.principal.as_deref();
        principal.is_none_or(|principal| self.situation.image.is_authorized(principal, operation, resource))
    }
}
