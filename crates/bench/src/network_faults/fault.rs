use clap::ValueEnum;

use super::applications::Application;

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    None,
    KilledController,
    StoppedController,
    RollingRestart,
    ControllerPort,
    CutLink,
    CutControllerLink,
    IsolatedNode,
    IsolatedController,
    IsolatedRack,
    UnreachableBroker,
    ReturningBroker,
    FullDisk,
    StalledFollower,
    FlappingStandby,
    LostHost,
}

impl Fault {
    pub fn description_and_aim(self) -> (&'static str, &'static str) {
        match self {
            Fault::None => ("no fault", ""),
            Fault::KilledController => ("the active controller's node is killed", "3 s"),
            Fault::StoppedController => ("the active controller's node is stopped", "3 s"),
            Fault::RollingRestart => ("all nodes restart in turn", "2 s"),
            Fault::ControllerPort => ("the active controller's port is blocked", "10 s"),
            Fault::CutLink => ("the link between two standbys is cut", "10 s"),
            Fault::CutControllerLink => ("one link to the active controller's node is cut", "10 s"),
            Fault::IsolatedNode => ("only clients reach a standby's node", "10 s"),
            Fault::IsolatedController => ("only clients reach the active controller's node", "10 s"),
            Fault::IsolatedRack => ("only clients reach a rack of two brokers and a standby", "10 s"),
            Fault::UnreachableBroker => ("a broker sends heartbeats, but nobody reaches it", ""),
            Fault::ReturningBroker => ("a broker restarts, and nobody reaches it", ""),
            Fault::FullDisk => ("a leader's disk is full", "10 s"),
            Fault::StalledFollower => ("a consumer's follower has a full disk, and leaves the ISR", "10 s"),
            Fault::FlappingStandby => ("a standby's link flaps six times", ""),
            Fault::LostHost => ("a host loses power", ""),
        }
    }

    pub fn hits_active_controller(self) -> bool {
        matches!(
            self,
            Fault::KilledController | Fault::StoppedController | Fault::ControllerPort | Fault::IsolatedController
        )
    }

    pub fn fills_disk(self) -> bool {
        matches!(self, Fault::FullDisk | Fault::StalledFollower)
    }

    /// Applications with other than default settings run only under the fault that those settings matter for.
    pub fn applies_to(self, application: Application) -> bool {
        match application {
            Application::IdempotentProducer | Application::TunedProducer => self == Fault::LostHost,
            Application::RackConsumer => self == Fault::StalledFollower,
            _ => true,
        }
    }
}
