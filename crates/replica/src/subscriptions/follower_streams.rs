use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::replica::{StreamOwner, TicksStreams};
use super::send_stream::SendStream;

/// The open streams of this broker's followers.
pub(crate) struct FollowerStreams<O: StreamOwner> {
    open: Mutex<Vec<Weak<SendStream<O>>>>,
}

impl<O: StreamOwner + TicksStreams<SendStream<O>>> FollowerStreams<O> {
    pub fn new() -> Self {
        FollowerStreams { open: Mutex::default() }
    }

    /// Adds a stream. It is removed when it is dropped.
    pub fn add(&self, send_stream: &Arc<SendStream<O>>) {
        let mut open = self.open.lock();
        open.retain(|send_stream| send_stream.strong_count() > 0);
        open.push(Arc::downgrade(send_stream));
    }

    /// Asks all followers whether they still follow.
    pub fn probe(&self) {
        let open: Vec<Arc<SendStream<O>>> = self.open.lock().iter().filter_map(Weak::upgrade).collect();
        open.iter().for_each(|send_stream| send_stream.request_probe());
    }
}
