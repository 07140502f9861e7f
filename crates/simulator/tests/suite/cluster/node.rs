//! A machine, and the process of the node that runs on it.

use std::cell::{Cell, RefCell};
use std::net::{Ipv4Addr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;

use raftsman_env::process::BootId;
use raftsman_env::random::{random, random_range};
use raftsman_env::runtime;
use raftsman_metadata::MetadataImage;
use raftsman_server::{MountTable, Server, ServerConfig};
use raftsman_sim_env::{Process, choose};
use raftsman_tiering::Bucket;
use tokio::sync::{oneshot, watch};

use super::disk::Disk;
use super::invariants::check_images;
use super::object_store::ObjectStore;

pub const BROKER_PORT: u16 = 9092;
pub const CONTROLLER_PORT: u16 = 9093;

pub type NodeId = i32;

/// The metadata of the broker that was last started on a machine.
type BrokerMetadata = Rc<RefCell<Option<watch::Receiver<Arc<MetadataImage>>>>>;

pub fn host_of(id: NodeId) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, id as u8)
}

pub fn broker_address(id: NodeId) -> SocketAddr {
    (host_of(id), BROKER_PORT).into()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Ready,
    Ended,
}

pub struct Node {
    pub id: NodeId,
    pub is_broker: bool,
    pub is_controller: bool,
    /// The `server.properties` of the next start. Later entries override earlier ones.
    pub settings: Vec<(String, String)>,
    pub disk: Disk,
    pub metadata: BrokerMetadata,
    /// Whether the process may exit with an error, as it does without a working log directory.
    pub may_fail: Rc<Cell<bool>>,
    boot_id: u64,
    running: Option<Running>,
}

struct Running {
    process: Process,
    phase: watch::Receiver<Phase>,
    terminate: Option<oneshot::Sender<()>>,
}

impl Node {
    pub fn new(id: NodeId, is_broker: bool, is_controller: bool, settings: Vec<(String, String)>) -> Node {
        let (disk, metadata, may_fail) = (Disk::empty(), Rc::default(), Rc::default());
        Node { id, is_broker, is_controller, settings, disk, metadata, may_fail, boot_id: random(), running: None }
    }

    pub fn host(&self) -> Ipv4Addr {
        host_of(self.id)
    }

    pub fn process(&self) -> Option<Process> {
        self.running.as_ref().map(|running| running.process).filter(|process| process.is_alive())
    }

    /// Whether the node has logged that it is ready, and was not asked to stop.
    pub fn is_ready(&self) -> bool {
        self.running.as_ref().is_some_and(|it| *it.phase.borrow() == Phase::Ready && it.terminate.is_some())
    }

    /// Does nothing if the node is running.
    pub fn start(&mut self) {
        if self.process().is_some() {
            return;
        }
        tracing::info!("starting node {}", self.id);
        let process = Process::on_machine(self.host(), choose(&[1, 2, 8]), random_range(0.999..1.001));
        process.set_wall_clock_offset(random_range(-50..50));
        process.substitute(self.disk.file_system());
        let mounted = self.disk.mounts.iter().map(|mount| mount.path.clone()).collect();
        process.substitute(MountTable::new(mounted, &self.disk.unmounted));
        process.substitute(self.disk.store.clone());
        process.substitute::<Arc<dyn Bucket>>(ObjectStore::shared());
        process.substitute(BootId(self.boot_id.to_string()));
        let metadata = ("metadata.log.dir".to_owned(), self.disk.metadata_directory.display().to_string());
        let settings = Vec::from_iter(self.is_controller.then_some(metadata).into_iter().chain(self.settings.clone()));
        let ((terminate, mut terminated), (set_phase, phase)) = (oneshot::channel(), watch::channel(Phase::Starting));
        let (images, may_fail) = (self.metadata.clone(), self.may_fail.clone());
        process.spawn_thread(move || {
            if let Err(error) = run(&settings, &mut terminated, &set_phase, &images) {
                assert!(may_fail.get(), "{error}");
                tracing::info!("{error}");
            }
            set_phase.send_replace(Phase::Ended);
            Process::current().kill();
        });
        self.running = Some(Running { process, phase, terminate: Some(terminate) });
    }

    /// Like `SIGTERM`. The process ends some time later.
    pub fn terminate(&mut self) {
        if let Some(terminate) =
            self.running.as_mut().filter(|it| it.process.is_alive()).and_then(|it| it.terminate.take())
        {
            terminate.send(()).unwrap();
        }
    }

    /// Terminates the process, and waits until it has ended.
    pub async fn stop(&mut self) {
        self.terminate();
        if let Some(running) = &mut self.running {
            running.phase.wait_for(|phase| *phase == Phase::Ended).await.unwrap();
        }
    }

    pub fn kill(&mut self) {
        self.running.take().inspect(|running| running.process.kill());
    }

    /// The machine still responds to packets. Isolate it to simulate the time for which it is off.
    pub fn lose_power(&mut self) {
        self.running.take().inspect(|running| running.process.lose_power());
        self.disk.lose_power();
        self.boot_id = random();
    }
}

/// The main thread of `raftsman server`.
fn run(
    settings: &[(String, String)],
    terminated: &mut oneshot::Receiver<()>,
    phase: &watch::Sender<Phase>,
    metadata: &BrokerMetadata,
) -> Result<(), String> {
    let (config, _warnings) = ServerConfig::load(None, settings, std::iter::empty()).unwrap();
    let server = Server::start(config, None).map_err(|error| format!("the node does not start: {error}"))?;
    metadata.replace(server.watch_metadata());
    server.watch_metadata().map(|images| Process::current().spawn(check_images(images)));
    let failed = async {
        if server.wait_ready().await.is_ok() {
            phase.send_replace(Phase::Ready);
        }
        server.wait_failed().await
    };
    let wait = async {
        tokio::select! {
            failure = failed => Err(format!("the node has failed: {failure}")),
            Ok(()) = terminated => Ok(()),
        }
    };
    let outcome = runtime::run(wait).unwrap();
    server.shutdown(outcome.is_ok());
    outcome
}
