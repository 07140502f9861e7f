use std::sync::Arc;

use raftsman_coordinator::runtime::Machine;
use raftsman_env::runtime::{Handle, boxed};
use raftsman_env::sync::Mutex;
use rand::Rng;
use rand::rngs::StdRng;

use super::loader;
use super::runtime::{CallSender, Runtime};
use super::shard_driver::ShardDriver;

/// Runs the background work of shards: as tasks, or step by step in a simulation.
pub(super) enum Shell<M: Machine> {
    /// Production mode. Log loading, commit waits and calls to other services run as tasks on this Tokio runtime.
    Running(Handle, Arc<CallSender<M>>),
    /// Simulation mode. Work is queued until the simulation runs it through [`stepped`](super::stepped).
    Stepped(Box<Mutex<PendingWork<M>>>),
}

/// The queued background work of a simulation, in the order in which tasks would have been spawned.
pub(super) struct PendingWork<M: Machine> {
    pub rng: StdRng,
    pub loads: Vec<Arc<ShardDriver<M>>>,
    pub commits: Vec<Arc<ShardDriver<M>>>,
    pub calls: Vec<OpenCall<M>>,
}

/// A call that a shard has made to another service, together with the shard that gets the result.
pub(super) struct OpenCall<M: Machine> {
    pub driver: Arc<ShardDriver<M>>,
    pub incarnation: u64,
    pub call: M::Call,
}

impl<M: Machine> Shell<M> {
    /// Creates the shell for a simulation. `rng` generates the IDs of new members.
    pub fn stepped(rng: StdRng) -> Shell<M> {
        Shell::Stepped(Box::new(Mutex::new(PendingWork {
            rng,
            loads: Vec::new(),
            commits: Vec::new(),
            calls: Vec::new(),
        })))
    }

    /// Starts loading a shard's log.
    pub fn load(&self, runtime: &Arc<Runtime<M>>, driver: Arc<ShardDriver<M>>) {
        match self {
            Shell::Running(tokio, _) => drop(tokio.spawn(boxed(loader::run(Arc::clone(runtime), driver)))),
            Shell::Stepped(work) => work.lock().loads.push(driver),
        }
    }

    /// Starts waiting for the commits of a shard's writes.
    pub fn follow_commits(&self, driver: Arc<ShardDriver<M>>) {
        match self {
            Shell::Running(tokio, _) => drop(tokio.spawn(boxed(driver.follow_commits()))),
            Shell::Stepped(work) => work.lock().commits.push(driver),
        }
    }

    /// Starts a shard's call to another service. The result is dropped if the shard is reloaded meanwhile, which
    /// changes its `incarnation`.
    pub fn call(&self, driver: Arc<ShardDriver<M>>, incarnation: u64, call: M::Call) {
        match self {
            Shell::Running(tokio, dial) => {
                let response = dial(driver.leader_epoch, call);
                drop(tokio.spawn(boxed(async move { driver.on_call_result(incarnation, response.await) })));
            }
            Shell::Stepped(work) => work.lock().calls.push(OpenCall { driver, incarnation, call }),
        }
    }

    /// Calls `run` with the thread's random generator, or with the seeded generator of a simulation.
    pub fn with_rng<T>(&self, run: impl FnOnce(&mut dyn Rng) -> T) -> T {
        match self {
            Shell::Running(..) => run(&mut raftsman_env::random::rng()),
            Shell::Stepped(work) => run(&mut work.lock().rng),
        }
    }
}
