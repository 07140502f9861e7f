//! Channels between threads.

use std::sync::Arc;
use std::sync::mpsc::{self as real, TrySendError};
pub use std::sync::mpsc::{RecvError, RecvTimeoutError, SendError, TryRecvError};
use std::time::Duration;

use crate::simulation;
use crate::time::Instant;

pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let ((sender, receiver), changes) = (real::channel(), Changes::new());
    (Sender(sender, changes.clone()), Receiver(receiver, changes))
}

/// # Panics
/// `capacity` is 0.
pub fn sync_channel<T>(capacity: usize) -> (SyncSender<T>, Receiver<T>) {
    assert!(capacity > 0, "a simulation has no rendezvous channels");
    let ((sender, receiver), changes) = (real::sync_channel(capacity), Changes::new());
    (SyncSender(sender, changes.clone()), Receiver(receiver, changes))
}

/// Wakes the simulated threads that wait for a channel, also when one of its ends is dropped.
#[derive(Debug, Clone)]
struct Changes(Option<Arc<()>>);

impl Changes {
    fn new() -> Changes {
        Changes(simulation::current().map(|_| Arc::new(())))
    }

    fn notify(&self) {
        if let (Some(key), Some(simulation)) = (&self.0, simulation::current()) {
            simulation.notify(Arc::as_ptr(key).addr(), usize::MAX);
        }
    }

    /// Returns false at the deadline.
    fn wait(&self, deadline: Option<Instant>) -> bool {
        self.0.as_ref().is_some_and(|key| simulation::running().wait(Arc::as_ptr(key).addr(), deadline))
    }
}

impl Drop for Changes {
    fn drop(&mut self) {
        self.notify();
    }
}

pub struct Sender<T>(real::Sender<T>, Changes);

impl<T> std::fmt::Debug for Sender<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Sender<T> {
        Sender(self.0.clone(), self.1.clone())
    }
}

impl<T> Sender<T> {
    /// # Errors
    /// The receiver was dropped.
    pub fn send(&self, value: T) -> Result<(), SendError<T>> {
        self.0.send(value).inspect(|()| self.1.notify())
    }
}

#[derive(Debug)]
pub struct SyncSender<T>(real::SyncSender<T>, Changes);

impl<T> Clone for SyncSender<T> {
    fn clone(&self) -> SyncSender<T> {
        SyncSender(self.0.clone(), self.1.clone())
    }
}

impl<T> SyncSender<T> {
    /// Blocks while the channel is full.
    ///
    /// # Errors
    /// The receiver was dropped.
    pub fn send(&self, mut value: T) -> Result<(), SendError<T>> {
        if simulation::current().is_none() {
            return self.0.send(value);
        }
        loop {
            match self.0.try_send(value).inspect(|()| self.1.notify()) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Disconnected(unsent)) => return Err(SendError(unsent)),
                Err(TrySendError::Full(unsent)) => value = unsent,
            }
            self.1.wait(None);
        }
    }
}

#[derive(Debug)]
pub struct Receiver<T>(real::Receiver<T>, Changes);

impl<T> Receiver<T> {
    /// # Errors
    /// The channel is empty.
    pub fn try_recv(&self) -> Result<T, TryRecvError> {
        self.0.try_recv().inspect(|_| self.1.notify())
    }

    /// # Errors
    /// The channel is empty, and all senders were dropped.
    pub fn recv(&self) -> Result<T, RecvError> {
        match simulation::current() {
            None => self.0.recv(),
            Some(_) => self.simulate_recv(None).or(Err(RecvError)),
        }
    }

    /// # Errors
    /// Nothing has arrived in time, or all senders were dropped.
    pub fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        match simulation::current() {
            None => self.0.recv_timeout(timeout),
            Some(_) => self.simulate_recv(Some(Instant::after(timeout))),
        }
    }

    /// Blocks for each value, and ends when all senders were dropped.
    pub fn iter(&self) -> impl Iterator<Item = T> {
        std::iter::from_fn(|| self.recv().ok())
    }

    pub fn try_iter(&self) -> impl Iterator<Item = T> {
        std::iter::from_fn(|| self.try_recv().ok())
    }

    fn simulate_recv(&self, deadline: Option<Instant>) -> Result<T, RecvTimeoutError> {
        loop {
            match self.try_recv() {
                Ok(value) => return Ok(value),
                Err(TryRecvError::Disconnected) => return Err(RecvTimeoutError::Disconnected),
                Err(TryRecvError::Empty) if self.1.wait(deadline) => {}
                Err(TryRecvError::Empty) => return Err(RecvTimeoutError::Timeout),
            }
        }
    }
}
