use std::sync::Arc;

use raftsman_net::{BROKER_CLIENT_PREFIX, Close};
use raftsman_types::Caller;

use super::caller::CallerQuotas;
use super::node::ClientQuotas;
use crate::peers::is_of_broker;

/// Remembers the quotas of a connection's last request.
pub(crate) struct ConnectionQuotas {
    node: Arc<ClientQuotas>,
    /// Whether the connection is on the inter-broker listener.
    may_be_broker: bool,
    last: Option<(u64, Caller, CallerQuotas)>,
}

impl ConnectionQuotas {
    pub fn new(node: Arc<ClientQuotas>, may_be_broker: bool) -> ConnectionQuotas {
        ConnectionQuotas { node, may_be_broker, last: None }
    }

    /// The quotas of a request's caller. Other brokers have none.
    ///
    /// # Errors
    /// The client only calls itself a broker, with which it got past the quota of its address.
    pub fn of(&mut self, caller: &Caller) -> Result<CallerQuotas, Close> {
        let Some(generation) = self.node.metadata.quota_generation() else { return Ok(CallerQuotas::default()) };
        if let Some((known, same, quotas)) = &self.last
            && *known == generation
            && same == caller
        {
            return Ok(quotas.clone());
        }
        let image = self.node.metadata.load();
        let quotas = match caller.client_id.as_deref().filter(|_| self.may_be_broker) {
            Some(id) if is_of_broker(&image, id) => CallerQuotas::default(),
            Some(id) if id.starts_with(BROKER_CLIENT_PREFIX) && self.last.is_none() && self.is_over_rate(caller) => {
                return Err(Close::because("its address exceeds connection_creation_rate"));
            }
            _ => CallerQuotas::of(&self.node, &image, caller),
        };
        self.last = Some((generation, caller.clone(), quotas.clone()));
        Ok(quotas)
    }

    fn is_over_rate(&self, caller: &Caller) -> bool {
        let quota = caller.address.and_then(|address| self.node.of_address(address));
        quota.is_some_and(|quota| quota.room(self.node.now()).is_err())
    }
}
