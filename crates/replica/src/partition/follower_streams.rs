use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use crate::partition::send_stream::SendStream;

/// The open streams of this broker's followers.
#[derive(Default)]
pub(crate) struct FollowerStreams {
    open: Mutex<Vec<Weak<SendStream>>>,
}

impl FollowerStreams {
    /// Adds a stream. It is removed when it is dropped.
    pub fn add(&self, send_stream: &Arc<SendStream>) {
        let mut open = self.open.lock();
        open.retain(|send_stream| send_stream.strong_count() > 0);
        open.push(Arc::downgrade(send_stream));
    }

    /// Asks all followers whether they still follow.
    pub fn probe(&self) {
        let open: Vec<Arc<SendStream>> = self.open.lock().iter().filter_map(Weak::upgrade).collect();
        open.iter().for_each(|send_stream| send_stream.request_probe());
    }
}
