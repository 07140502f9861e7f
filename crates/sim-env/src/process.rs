use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::rc::Rc;

use tokio::sync::oneshot;

use crate::executor::{executor, with_scheduler};

/// A simulated process. It lives until it is killed, even if it has no threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Process(pub(crate) usize);

pub(crate) struct ProcessState {
    pub host: Ipv4Addr,
    pub is_alive: bool,
    pub is_paused: bool,
    pub cores: usize,
    pub clock_rate: f64,
    pub wall_clock_offset_ms: i64,
    pub statics: BTreeMap<usize, &'static dyn Any>,
    pub substitutes: BTreeMap<TypeId, Rc<dyn Any>>,
}

impl Process {
    /// Creates a process on a machine with two cores and exact clocks.
    pub fn new(host: Ipv4Addr) -> Process {
        Process::on_machine(host, 2, 1.0)
    }

    /// Creates a process whose clocks run `clock_rate` times as fast as they should.
    pub fn on_machine(host: Ipv4Addr, cores: usize, clock_rate: f64) -> Process {
        with_scheduler(|it| {
            it.processes.push(ProcessState {
                host,
                is_alive: true,
                is_paused: false,
                cores,
                clock_rate,
                wall_clock_offset_ms: 0,
                statics: BTreeMap::new(),
                substitutes: BTreeMap::new(),
            });
            Process(it.processes.len() - 1)
        })
    }

    pub fn current() -> Process {
        with_scheduler(|it| it.task().process)
    }

    pub fn host(self) -> Ipv4Addr {
        with_scheduler(|it| it.processes[self.0].host)
    }

    pub fn is_alive(self) -> bool {
        with_scheduler(|it| it.processes[self.0].is_alive)
    }

    /// Starts a task on a new single-threaded runtime. The result never arrives if the process is killed first.
    pub fn spawn<T: 'static>(self, work: impl Future<Output = T> + 'static) -> oneshot::Receiver<T> {
        let (sender, result) = oneshot::channel();
        with_scheduler(|it| {
            let runtime = it.add_runtime(self, 1);
            it.add_task(self, "main", Some(runtime), Box::pin(async move { drop(sender.send(work.await)) }));
        });
        result
    }

    /// Starts a thread. The result never arrives if the process is killed first.
    pub fn spawn_thread<T: 'static>(self, work: impl FnOnce() -> T + 'static) -> oneshot::Receiver<T> {
        let (sender, result) = oneshot::channel();
        with_scheduler(|it| {
            it.add_task(self, "main", None, Box::pin(async move { drop(sender.send(work())) }));
        });
        result
    }

    /// Sets what `raftsman_env::process::substitute` returns for this type.
    pub fn substitute<T: Any>(self, value: T) {
        with_scheduler(|it| it.processes[self.0].substitutes.insert(TypeId::of::<T>(), Rc::new(value)));
    }

    /// Like `SIGSTOP` and `SIGCONT`. The kernel still accepts connections and data.
    pub fn set_paused(self, is_paused: bool) {
        with_scheduler(|it| it.processes[self.0].is_paused = is_paused);
    }

    pub fn set_wall_clock_offset(self, ms: i64) {
        with_scheduler(|it| it.processes[self.0].wall_clock_offset_ms = ms);
    }

    /// Like `SIGKILL`: no destructor runs, and the kernel closes the sockets. A process that kills itself continues
    /// until it blocks or awaits.
    pub fn kill(self) {
        with_scheduler(|it| it.processes[self.0].is_alive = false);
        executor().tcp.close_all(self);
    }

    /// Like [`Process::kill`], but peers are not told. Their next packet gets a reset, unless the host is cut off.
    pub fn lose_power(self) {
        executor().tcp.forget_all(self);
        self.kill();
    }
}
