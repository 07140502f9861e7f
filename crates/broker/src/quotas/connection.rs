use std::sync::Arc;

use raftsman_net::{BROKER_CLIENT_PREFIX, CloseReason};
use raftsman_types::Caller;

use super::caller::CallerQuotas;
use super::node::ClientQuotas;
use crate::peers::{is_of_broker, without_incarnation};

/// A connection's cache of its client's quotas, which avoids a metadata lookup for each request.
pub(crate) struct ConnectionQuotas {
    node: Arc<ClientQuotas>,
    /// Whether the connection is on the inter-broker listener.
    may_be_broker: bool,
    /// Whether a request on this connection has already claimed to come from a broker, by using a client ID with
    /// [`BROKER_CLIENT_PREFIX`]. Such an ID bypasses `connection_creation_rate`, so the rate is enforced here if the
    /// claim is false. That check is made only for the connection's first claim.
    has_claimed: bool,
    last: Option<(u64, Caller, CallerQuotas)>,
}

impl ConnectionQuotas {
    pub fn new(node: Arc<ClientQuotas>, may_be_broker: bool) -> ConnectionQuotas {
        ConnectionQuotas { node, may_be_broker, has_claimed: false, last: None }
    }

    /// Returns the quotas that apply to a request's caller. Requests from other brokers are unlimited.
    ///
    /// # Errors
    /// The client is not a broker, but used a broker's client ID prefix to bypass `connection_creation_rate`.
    pub fn of(&mut self, caller: &Caller) -> Result<CallerQuotas, CloseReason> {
        let Some(generation) = self.node.metadata.quota_generation() else { return Ok(CallerQuotas::default()) };
        if let Some((known, same, quotas)) = &self.last
            && *known == generation
            && same == caller
        {
            return Ok(quotas.clone());
        }
        let image = self.node.metadata.load();
        let claim = caller.client_id.as_deref().filter(|id| self.may_be_broker && id.starts_with(BROKER_CLIENT_PREFIX));
        let is_broker = claim.is_some_and(|id| is_of_broker(&image, id));
        if claim.is_some() && !is_broker && !self.has_claimed && self.is_over_rate(caller) {
            return Err(CloseReason::because("its address exceeds connection_creation_rate"));
        }
        self.has_claimed |= claim.is_some();
        let quotas = match claim {
            None => CallerQuotas::of(&self.node, &image, caller),
            Some(_) if is_broker => CallerQuotas::default(),
            Some(id) => CallerQuotas::of(&self.node, &image, &caller.with_client_id(Some(without_incarnation(id)))),
        };
        self.last = Some((generation, caller.clone(), quotas.clone()));
        Ok(quotas)
    }

    fn is_over_rate(&self, caller: &Caller) -> bool {
        let quota = caller.address.and_then(|address| self.node.of_address(address));
        quota.is_some_and(|quota| quota.space(self.node.now()).is_err())
    }
}
