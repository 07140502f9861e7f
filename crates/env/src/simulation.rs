//! The interface that a simulation implements in place of the operating system and tokio.

use std::any::{Any, TypeId};
use std::cell::Cell;
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::os::fd::RawFd;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, SystemTime};

use tokio::io::ReadBuf;

use crate::time::Instant;

thread_local! {
    static SIMULATION: Cell<Option<&'static dyn Simulation>> = const { Cell::new(None) };
}

pub type LocalTask = Pin<Box<dyn Future<Output = ()>>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RuntimeId(pub usize);

/// Identifies a timer by its deadline in simulated time and a serial number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TimerId(pub Duration, pub u64);

/// Runs several processes on one real thread. Each method acts for the process and the thread that is running.
pub trait Simulation {
    fn now(&self) -> std::time::Instant;
    fn system_time(&self) -> SystemTime;
    fn set_timer(&self, deadline: Instant, waker: Waker) -> TimerId;
    fn cancel_timer(&self, timer: TimerId);

    fn random(&self) -> u64;
    fn cores(&self) -> usize;

    fn new_runtime(&self, threads: usize) -> RuntimeId;
    /// Drops the runtime's tasks. A task that is blocked is dropped when it returns from its poll.
    fn stop_runtime(&self, runtime: RuntimeId);
    fn current_runtime(&self) -> Option<RuntimeId>;
    fn set_current_runtime(&self, runtime: Option<RuntimeId>);
    fn spawn(&self, runtime: RuntimeId, task: LocalTask);
    fn spawn_thread(&self, name: String, context: Option<RuntimeId>, work: Box<dyn FnOnce()>);
    fn thread_id(&self) -> u64;

    /// Blocks the thread until `work` completes. The thread drives the single-threaded runtime `drives` meanwhile.
    fn block_on(&self, drives: Option<RuntimeId>, work: Pin<&mut dyn Future<Output = ()>>);
    /// Blocks the thread until `try_lock` succeeds.
    fn wait_for_lock(&self, try_lock: &mut dyn FnMut() -> bool);
    /// Blocks the thread until [`Simulation::notify`] is called for `address`. Returns false at the deadline.
    fn wait(&self, address: usize, deadline: Option<Instant>) -> bool;
    /// Wakes at most `limit` waiting threads, and returns their number.
    fn notify(&self, address: usize, limit: usize) -> usize;

    fn thread_local(&self, key: TypeId, create: fn() -> Rc<dyn Any>) -> Rc<dyn Any>;
    fn process_local(&self, address: usize, create: &dyn Fn() -> &'static dyn Any) -> &'static dyn Any;
    fn substitute(&self, key: TypeId) -> Option<Rc<dyn Any>>;

    fn sockets(&self) -> &dyn Sockets;
}

/// The TCP stack of a simulation. Its descriptors are unknown to the operating system.
pub trait Sockets {
    fn listen(&self, address: SocketAddr) -> io::Result<RawFd>;
    fn poll_accept(&self, listener: RawFd, cx: &mut Context<'_>) -> Poll<RawFd>;
    fn connect(&self, address: SocketAddr) -> RawFd;
    fn poll_connected(&self, socket: RawFd, cx: &mut Context<'_>) -> Poll<io::Result<()>>;
    fn local_address(&self, socket: RawFd) -> SocketAddr;
    fn peer_address(&self, socket: RawFd) -> io::Result<SocketAddr>;
    fn poll_peek(&self, socket: RawFd, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>>;
    fn poll_read(&self, socket: RawFd, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>>;
    fn poll_write(&self, socket: RawFd, cx: &mut Context<'_>, bytes: &[io::IoSlice<'_>]) -> Poll<io::Result<usize>>;
    fn has_peer_closed(&self, socket: RawFd) -> bool;
    fn shutdown(&self, socket: RawFd, how: Shutdown);
    fn close(&self, socket: RawFd);
}

/// Makes the calling thread use `simulation`, or the real environment again.
///
/// # Panics
/// The build has no debug assertions.
pub fn install(simulation: Option<&'static dyn Simulation>) {
    SIMULATION.set(simulation);
    assert_eq!(current().is_some(), simulation.is_some(), "simulations need a build with debug assertions");
}

/// The simulation that this thread runs, if any.
#[inline]
pub fn current() -> Option<&'static dyn Simulation> {
    if cfg!(debug_assertions) { SIMULATION.get() } else { None }
}

/// Returns the current simulation, and panics if there is none. Only objects that a simulation has created call this.
pub(crate) fn running() -> &'static dyn Simulation {
    current().expect("a simulated object is used only within its simulation")
}

/// Blocks a simulated thread until `work` completes.
pub(crate) fn block_on<T>(drives: Option<RuntimeId>, work: impl Future<Output = T>) -> T {
    let mut output = None;
    let work = pin!(work);
    running().block_on(drives, pin!(async { output = Some(work.await) }));
    output.expect("block_on returns only after the future has completed")
}
