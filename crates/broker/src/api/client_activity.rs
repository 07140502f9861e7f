//! Records in a connection's activity what its requests have done.

use std::sync::atomic::Ordering;

use raftsman_env::time::Instant;
use raftsman_metadata::{Operation, Resource, ResourceType};
use raftsman_protocol::{AnyMessage, ApiKey};
use raftsman_types::{ErrorCode, MonotonicTime, Principal, TopicId};

use super::Context;
use crate::clients::reading::FetchPosition;
use crate::clients::{Failure, Identity, Subject, Work, is_routine};

impl<S> Context<S> {
    /// Records an authorization result in the connection's activity. A denial is recorded as a failure. A granted
    /// `Read` on a group shows that the client uses the group, because members and clients that commit offsets need
    /// that permission.
    pub(super) fn note_authorization(&self, operation: Operation, resource: Resource<'_>, is_allowed: bool) {
        match (operation, resource) {
            _ if !is_allowed => {
                let subject = Subject::resource(resource.resource_type(), resource.name());
                let message = format!("{} lacks {operation:?} on {resource}", self.caller.principal);
                self.note_failure(resource.rejection(), subject, &message);
            }
            (Operation::Read, Resource::Group(group)) => self.connection.activity.0.lock().on_group(group),
            _ => {}
        }
    }

    /// Counts the request, and records the response's error, unless the handler has already recorded a failure for this
    /// request.
    pub(super) fn note_response(
        &self,
        version: i16,
        response: Option<&dyn AnyMessage>,
        error: Option<ErrorCode>,
        now: Instant,
    ) {
        let Some(clients) = &self.connection.clients else { return };
        self.connection.activity.0.lock().on_request(self.api, version, clients.time_of(now));
        if self.has_failed.load(Ordering::Relaxed) {
            return;
        }
        match (error, Work::of(self.api).zip(response)) {
            (Some(code), work) => {
                self.note_failure(code, Subject::None, "");
                // A disabled group type is rejected before the client is authorized.
                if let Some((work, _)) = work.filter(|_| code != ErrorCode::UnsupportedVersion) {
                    self.note_failed_work(work, code, Subject::None, "");
                }
            }
            // Producers without transactions send this request too.
            (None, _) if self.api == ApiKey::InitProducerId => {}
            (None, Some((work, response))) => {
                let mut is_success = true;
                response.for_each_error(&mut |code| is_success &= code == ErrorCode::None.code());
                if is_success {
                    self.note_successful_work(work, clients.time_of(now));
                }
            }
            (None, None) => {}
        }
    }

    pub(super) fn note_successful_work(&self, work: Work, now: MonotonicTime) {
        if let Some(clients) = self.connection.clients.as_ref().filter(|_| self.caller.principal != Principal::Node) {
            let client = || Identity::of(&self.caller, self.peer.address.ip());
            clients.symptoms.on_success(work, &self.connection.working, client, now);
        }
    }

    /// Only for an authorized client, because others must not be able to fail a health check.
    fn note_failed_work(&self, work: Work, code: ErrorCode, subject: Subject, message: &str) {
        if let Some(clients) = self.connection.clients.as_ref().filter(|_| self.caller.principal != Principal::Node) {
            let client = Identity::of(&self.caller, self.peer.address.ip());
            let failure = Failure::new(Some(self.api), code, subject, message, clients.now());
            clients.symptoms.on_failure(work, &self.connection.working, client, failure);
        }
    }

    fn note_failure(&self, code: ErrorCode, subject: Subject, message: &str) {
        if let Some(clients) = &self.connection.clients {
            self.has_failed.store(true, Ordering::Relaxed);
            let failure = Failure::new(Some(self.api), code, subject, message, clients.now());
            self.connection.activity.0.lock().on_failure(failure);
        }
    }
}

impl Context {
    /// Counts the bytes that were sent of each partition, and where they begin.
    pub(super) fn note_reads(&self, partitions: impl Iterator<Item = (TopicId, usize, Option<FetchPosition>)>) {
        let (now, mut activity) = (self.state.clients.now(), self.connection.activity.0.lock());
        partitions.for_each(|(topic, bytes, at)| activity.on_fetch(topic, bytes, at, now));
    }

    /// Records a rejected write in the connection's activity, and logs it. Authorization errors are skipped, because
    /// they have already been recorded and logged. Retriable errors other than CORRUPT_MESSAGE are not logged here,
    /// because they are caused by a problem in the cluster, which is logged where it occurs.
    pub(super) fn note_rejected_write(&self, topic: &str, code: ErrorCode, reason: &str) {
        use ErrorCode::*;
        if is_routine(code) || matches!(code, TopicAuthorizationFailed | TransactionalIdAuthorizationFailed) {
            return;
        }
        self.note_failure(code, Subject::resource(ResourceType::Topic, topic), reason);
        if !topic.is_empty() && self.permits(Operation::Write, Resource::Topic(topic)) {
            self.note_failed_work(Work::Writes, code, Subject::resource(ResourceType::Topic, topic), reason);
        }
        if !code.is_retriable() || code == CorruptMessage {
            self.state.clients.rejections.write(&self.caller, topic, code, reason, self.state.clients.now());
        }
    }
}
