//! Sends clients to other brokers while this broker has no controller, by the product's rule.

use std::time::Duration;

use raftsman_broker::steering::Leadership;
use raftsman_types::{BrokerId, MonotonicTime};

use super::BrokerProcess;
use super::peers::PeerPurpose;
use crate::simulation::environment::Environment;
use crate::simulation::environment::event::{ClientRequest, ConnectionId};

const GRACE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Redirect {
    /// When the other brokers are probed next. `None` while this broker has a controller.
    probes_at: Option<MonotonicTime>,
    /// Another broker that may have a controller.
    alternative: Option<BrokerId>,
}

impl Redirect {
    pub fn on_probe_result(&mut self, peer: BrokerId, may_have_controller: bool) {
        self.alternative.take_if(|known| *known == peer);
        if may_have_controller && self.probes_at.is_some() {
            self.alternative = Some(peer);
        }
    }
}

impl BrokerProcess {
    pub(super) fn probe_alternatives(&mut self, env: &mut Environment) {
        let now = self.now();
        if self.replicas.manager().is_in_contact() {
            self.redirect = Redirect::default();
        } else if *self.redirect.probes_at.get_or_insert(now + GRACE) <= now {
            self.redirect.probes_at = Some(now + GRACE);
            let (image, node) = (self.published.clone(), self.setup.node);
            for peer in image.brokers.keys().filter(|id| id.0 != node && image.is_active(**id)) {
                self.ask_peer(*peer, ClientRequest::Metadata, PeerPurpose::Probe, env);
            }
        }
    }

    /// A simulated Metadata request asks for all partitions.
    pub(super) fn redirect_after_lookup(&mut self, connection: ConnectionId, env: &mut Environment) {
        let replicas = self.replicas.manager();
        let led = || replicas.partitions().into_iter().filter_map(|at| replicas.certainty_without_controller(at));
        if self.redirect.alternative.is_some()
            && matches!(led().map(Leadership::from).max(), None | Some(Leadership::Lost))
        {
            self.disconnect(connection, "a redirect", env);
        }
    }
}
