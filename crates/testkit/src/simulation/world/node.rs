use std::sync::Arc;
use std::time::Duration;

use raftsman_log::sim::{FaultPlan, MemoryFs, Survival};
use raftsman_metadata::Durability;
use raftsman_replica::Clock;
use raftsman_types::{DirectoryId, IncarnationId, Uuid};
use rand::RngExt;

use super::World;
use super::controllers::{MAX_SYNC_US, start_controller};
use crate::simulation::broker::{BrokerProcess, BrokerSetup};
use crate::simulation::controller::ControllerProcess;
use crate::simulation::environment::event::{ConnectionId, Endpoint, Event, NemesisEvent};
use crate::simulation::environment::time::{NodeClock, SimTime};
use crate::simulation::scenario::SESSION_TIMEOUT;

const MAX_LAG_TIME: Duration = Duration::from_millis(2500);
/// With this value no slow follower leaves an ISR for its lag, so only demotions shrink ISRs.
const DEFAULT_MAX_LAG_TIME: Duration = Duration::from_secs(30);
/// A request to unregister a broker is given up after 2 s, and what was sent by then is decided
/// soon after.
const UNREGISTRATION_ARRIVES_WITHIN: Duration = Duration::from_secs(5);

/// A machine: its disks, which outlive its processes, and the running process.
pub(crate) struct SimNode {
    pub log_disk: MemoryFs,
    pub metadata_disk: MemoryFs,
    pub clock: Arc<NodeClock>,
    /// Increases with every start and end of the process, so that events for an earlier process can
    /// be dropped.
    pub life: u64,
    pub boot: u64,
    pub is_controller: bool,
    pub process: Option<Process>,
    /// Events that arrived while the process was paused.
    pub backlog: Option<Vec<Event>>,
    /// Events that arrived for the controller while it was paused and the broker was not.
    pub controller_backlog: Option<Vec<Event>>,
    pub stalled: bool,
    /// How much longer each sync of its logs takes.
    pub sync_delay: Duration,
}

pub(crate) struct Process {
    pub broker: BrokerProcess,
    pub controller: Option<ControllerProcess>,
}

impl World {
    pub(super) fn is_up(&self, node: i32) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.process.is_some())
    }

    pub(super) fn life(&self, node: i32) -> u64 {
        self.nodes.get(&node).map_or(0, |node| node.life)
    }

    /// Adds a machine that does not run yet.
    pub(super) fn add_node(&mut self, id: i32, is_controller: bool) {
        let drift = self.env.between(0, 2000) as i64 - 1000;
        let wall = self.env.between(0, 4000) as i64 - 2000;
        let clock = NodeClock::new(&self.env.present, drift, wall);
        let node = SimNode {
            log_disk: MemoryFs::new(),
            metadata_disk: MemoryFs::new(),
            clock,
            life: 1,
            boot: 1,
            is_controller,
            process: None,
            backlog: None,
            controller_backlog: None,
            stalled: false,
            sync_delay: Duration::ZERO,
        };
        self.nodes.insert(id, node);
    }

    pub(super) fn start_if_down(&mut self, id: i32, life: u64) {
        if self.is_up(id) || self.life(id) != life {
            return;
        }
        let incarnation = IncarnationId(Uuid::from_random(self.env.random_bytes()));
        let fresh_directory = DirectoryId(Uuid::from_random(self.env.random_bytes()));
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.life += 1;
        let life = node.life;
        self.env.network.powered_off.remove(&id);
        self.env.trace.note(self.env.now(), "start", &[id.into(), life as i64]);
        self.env.trace.say(self.env.now(), || format!("node {id} starts"));
        let setup = BrokerSetup {
            node: id,
            life,
            clock: Arc::clone(&node.clock),
            incarnation,
            fresh_directory,
            boot_id: format!("boot-{id}-{}", node.boot).into(),
            session_timeout: SESSION_TIMEOUT,
            replica_lag_time_max: if self.scenario.is_only_slow() || self.scenario.lasting.is_some() {
                DEFAULT_MAX_LAG_TIME
            } else {
                MAX_LAG_TIME
            },
            controllers: self.scenario.voters(),
            durability: Durability::Flushed,
            max_sync_us: MAX_SYNC_US,
            living: self.scenario.living || self.scenario.tiered,
            bucket: self.bucket_settings,
            moves_until: self.scenario.directories.then(|| SimTime::default() + self.scenario.stormy),
        };
        node.log_disk.set_now(node.clock.wall());
        let Ok(broker) = BrokerProcess::start(setup, &node.log_disk, &mut self.env) else {
            return self.failed_to_start(id);
        };
        let mut controller = None;
        if node.is_controller {
            let started = start_controller(&self.scenario, (id, life), &node.clock, &node.metadata_disk, &mut self.env);
            let Ok(started) = started else { return self.failed_to_start(id) };
            controller = Some(started);
        }
        self.env.network.listening.insert(Endpoint::Broker(id), life);
        node.process = Some(Process { broker, controller });
        let (stalled, sync_delay) = (node.stalled, node.sync_delay);
        self.slow_down_disk(id, sync_delay);
        if stalled {
            self.stall(id, true);
        }
    }

    /// Schedules another start of a process whose disk failed during its start.
    fn failed_to_start(&mut self, id: i32) {
        self.env.trace.say(self.env.now(), || format!("node {id} cannot start"));
        if let Some(node) = self.nodes.get_mut(&id) {
            node.life += 1;
            node.log_disk.kill();
            node.metadata_disk.kill();
        }
        let wait = self.env.millis(50, 300);
        let life = self.life(id);
        self.later(wait, NemesisEvent::Start { node: id, life });
    }

    /// Kills the process. The kernel keeps what was written.
    pub(super) fn kill(&mut self, id: i32) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.process = None;
            node.log_disk.kill();
            node.metadata_disk.kill();
        }
        self.process_ended(id, true);
    }

    fn process_ended(&mut self, id: i32, kernel_lives: bool) {
        if let Some(node) = self.nodes.get_mut(&id) {
            node.life += 1;
            (node.backlog, node.controller_backlog) = (None, None);
        }
        self.env.network.paused.remove(&id);
        self.env.process_ended(id, kernel_lives);
        self.observer.process_ended(id);
        self.env.trace.note(self.env.now(), "ended", &[id.into(), kernel_lives.into()]);
    }

    /// Cuts the machine's power until its next start.
    pub(super) fn cut_power(&mut self, id: i32) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.process = None;
        node.boot += 1;
        let rng = &mut self.env.rng;
        let mut survival = |bytes: usize| match rng.random_range(0..6) {
            0 | 1 => Survival::Lost,
            2 => Survival::All,
            3 | 4 => Survival::Prefix(rng.random_range(0..=bytes)),
            _ => Survival::Zeros,
        };
        node.log_disk.crash_with(&mut survival);
        node.metadata_disk.crash_with(&mut survival);
        self.env.network.powered_off.insert(id);
        self.process_ended(id, false);
        self.power_cuts.insert(id);
        self.observer.lost_power(id);
    }

    /// Whether this node can lose power without a legitimate loss of acknowledged records.
    ///
    /// With `durability=written`, power cuts of `min.insync.replicas` nodes are allowed to lose
    /// data. That setting is at least 2 (`Scenario::min_insync_least`), so one node may lose power,
    /// unless disk failures have left it with the last copy.
    pub(super) fn may_cut_power(&mut self, id: i32) -> bool {
        let is_first = self.power_cuts.iter().all(|cut| *cut == id);
        self.forget_recovered_disks();
        let others_are_well = self.failing_disks.keys().all(|failing| *failing == id);
        !self.scenario.written || is_first && others_are_well && self.others_may_lead(id)
    }

    /// Whether all nodes can lose power without a legitimate loss of committed records. `durability=written` allows
    /// that loss only for unflushed records outside transactions.
    pub(super) fn may_cut_all_power(&self) -> bool {
        !self.scenario.written || !self.observer.has_volatile_records()
    }

    fn forget_recovered_disks(&mut self) {
        let image = self.observer.image();
        let nodes = &self.nodes;
        self.failing_disks.retain(|failing, life| {
            let node = nodes.get(failing);
            node.is_some_and(|node| node.life == *life)
                || !has_recovered(node, raftsman_types::BrokerId(*failing), &image)
        });
    }

    /// Whether every partition of a node has another replica that can lead.
    ///
    /// A replica on a failing disk does not count, because the controller may be removing it from
    /// the ISR. With `durability=written`, neither does a broker that is or may soon be
    /// unregistered, because the controller cannot know whether it has lost power since.
    fn others_may_lead(&self, id: i32) -> bool {
        let me = raftsman_types::BrokerId(id);
        let image = self.observer.image();
        // The request has no broker epoch, so a late one may end the broker's next registration.
        let has_arrived = |at: &SimTime| self.env.now() - *at > UNREGISTRATION_ARRIVES_WITHIN;
        let stays = |member: &raftsman_types::BrokerId, epoch| {
            let asked = self.unregistering.get(&member.0);
            !self.scenario.written || asked.is_none_or(|(under, at)| *under != epoch && has_arrived(at))
        };
        let may_lead = |member: &raftsman_types::BrokerId| {
            let has_disk = !self.failing_disks.contains_key(&member.0);
            *member != me && has_disk && image.broker_epoch(*member).is_some_and(|epoch| stays(member, epoch))
        };
        image
            .topics
            .values()
            .flat_map(|topic| topic.partitions.values())
            .all(|state| !state.has_replica(me) || state.isr.iter().chain(&state.elr).any(may_lead))
    }

    /// Whether every partition has another candidate for leader whose disk is not wiped. Losing all
    /// candidates is allowed to lose data.
    pub(super) fn may_lose_data(&mut self, id: i32) -> bool {
        self.forget_recovered_disks();
        let image = self.observer.image();
        let nodes = &self.nodes;
        self.wiped.retain(|wiped| !has_recovered(nodes.get(wiped), raftsman_types::BrokerId(*wiped), &image));
        if self.scenario.written || self.wiped.iter().any(|wiped| *wiped != id) {
            return false;
        }
        self.others_may_lead(id)
    }

    /// A disk may have the only intact copy of what another broker is repairing.
    pub(super) fn may_wipe(&mut self, id: i32) -> bool {
        self.may_lose_data(id) && self.observer.corrupt.is_empty()
    }

    /// Empties the broker's log directory for its next start.
    pub(super) fn wipe(&mut self, id: i32) {
        self.kill(id);
        self.wiped.insert(id);
        self.observer.lost_log_starts(id);
        if let Some(node) = self.nodes.get_mut(&id) {
            node.log_disk = MemoryFs::new();
        }
    }

    pub(super) fn pause(&mut self, id: i32) {
        if let Some(node) = self.nodes.get_mut(&id)
            && node.backlog.is_none()
        {
            node.backlog = Some(Vec::new());
            self.env.paused(id);
        }
    }

    pub(super) fn resume(&mut self, id: i32) {
        let Some(backlog) = self.nodes.get_mut(&id).and_then(|node| node.backlog.take()) else { return };
        self.env.network.paused.remove(&id);
        for event in backlog {
            self.env.after(Duration::from_micros(1), event);
        }
    }

    pub(super) fn stall(&mut self, id: i32, stalled: bool) {
        let Some(node) = self.nodes.get_mut(&id) else { return };
        node.stalled = stalled;
        let Some(process) = &mut node.process else { return };
        process.broker.stall(stalled, &mut self.env);
        if let Some(controller) = &mut process.controller {
            controller.stall(stalled, &mut self.env);
        }
    }

    /// Whether a disk may fail or a broker be unregistered. With `durability=written` that has to
    /// wait until a node that lost power has caught up, because the others hold the only copies.
    pub(super) fn may_lose_replicas(&self, id: i32) -> bool {
        let image = self.observer.image();
        let is_whole = |cut: &i32| has_recovered(self.nodes.get(cut), raftsman_types::BrokerId(*cut), &image);
        !self.scenario.written || self.power_cuts.iter().all(|cut| *cut == id || is_whole(cut))
    }

    pub(super) fn inject(&mut self, id: i32, plan: FaultPlan) {
        if !self.may_lose_replicas(id) {
            return;
        }
        if let Some(node) = self.nodes.get_mut(&id) {
            node.log_disk.inject(plan);
            self.failing_disks.insert(id, node.life);
        }
    }

    pub(super) fn set_drift(&mut self, id: i32, ppm: i64) {
        if let Some(node) = self.nodes.get(&id) {
            node.clock.set_drift(ppm);
        }
    }

    pub(super) fn move_clocks(&mut self, id: i32, wall_offset_ms: i64, leap: Duration) {
        if let Some(node) = self.nodes.get(&id) {
            let shown = node.clock.wall();
            node.clock.set_wall(wall_offset_ms);
            if node.clock.wall() < shown {
                self.observer.remote_logs.clock_went_back(shown);
            }
            node.clock.leap(leap);
        }
    }

    /// Asks a process to stop cleanly, and stops it once the controller agrees or `until_ms` has
    /// passed.
    pub(super) fn stop_when_allowed(&mut self, id: i32, life: u64, until_ms: u64) {
        let overdue = self.env.now().0 / 1000 >= until_ms;
        let again = NemesisEvent::Stopping { node: id, life, until_ms };
        let Some(node) = self.nodes.get_mut(&id).filter(|node| node.life == life) else { return };
        if node.backlog.is_some() {
            // A paused process is asked once it resumes.
            return self.later(Duration::from_millis(50), again);
        }
        let Some(process) = &mut node.process else { return };
        if !process.broker.wants_shutdown(&mut self.env) && !overdue {
            return self.later(Duration::from_millis(50), again);
        }
        self.stop_cleanly(id);
        let wait = self.env.millis(5, 800);
        let life = self.life(id);
        self.later(wait, NemesisEvent::Start { node: id, life });
    }

    /// Stops a process without asking the controller. Returns whether it could close all its logs.
    pub(super) fn stop_cleanly(&mut self, id: i32) -> bool {
        let process = self.nodes.get_mut(&id).and_then(|node| node.process.take());
        let clean = process.is_some_and(|process| process.broker.stop());
        self.env.trace.say(self.env.now(), || format!("node {id} stopped, clean: {clean}"));
        self.kill(id);
        clean
    }

    pub(super) fn dialled(&mut self, connection: ConnectionId) {
        if let Some(Endpoint::Broker(id)) = self.env.dialled(connection)
            && let Some(process) = self.nodes.get_mut(&id).and_then(|node| node.process.as_mut())
        {
            process.broker.accept(connection);
        }
    }

    pub(super) fn network_well(&mut self) {
        self.env.network.late_one_in = 0;
        self.env.network.lost_one_in = 0;
        self.env.network.repeated_one_in = 0;
        self.env.network.max_delay_us = 2000;
    }
}

/// Whether a broker runs with a directory that the cluster knows, and has all its replicas again.
/// The image must have the broker's current registration; an older one could be from before the
/// fault.
pub(super) fn has_recovered(
    node: Option<&SimNode>,
    id: raftsman_types::BrokerId,
    image: &raftsman_metadata::MetadataImage,
) -> bool {
    let Some(process) = node.and_then(|node| node.process.as_ref()) else { return false };
    let directories = process.broker.directories();
    let broker_epoch = process.broker.replicas().broker_epoch();
    let knows_it = image.broker(id).is_some_and(|broker| {
        broker.broker_epoch == broker_epoch && directories.iter().all(|id| broker.directories.contains(id))
    });
    let mut replicas = image.topics.values().flat_map(|topic| topic.partitions.values()).filter(|p| p.has_replica(id));
    knows_it && replicas.all(|partition| partition.isr.contains(&id))
}
