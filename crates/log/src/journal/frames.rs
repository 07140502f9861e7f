//! The frames that are on their way into the active journal file.
//!
//! Several threads can each write and sync a frame at the same time, so frames become durable in any order. A replay
//! stops at the first missing frame. A commit therefore succeeds only when all earlier frames are durable too.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use raftsman_env::sync::{Condvar, Mutex, MutexGuard};

use super::file::AlignedBuffer;
use crate::error::{IoContext, StorageError};
use crate::fs::{File, FileSystem, OpenMode};

/// The largest buffer that is kept for reuse if another one is available already.
const MAX_SPARE_BUFFER_BYTES: usize = 256 << 10;

/// Counts a journal's frames. A value stands for all frames that were added before it was returned.
pub(super) type FrameCount = u64;

#[derive(Debug, Default)]
pub(super) struct Frames {
    /// Never held during I/O.
    state: Mutex<State>,
    write_ended: Condvar,
}

#[derive(Debug, Default)]
struct State {
    path: Option<Arc<Path>>,
    /// The handles of the file that no write is using. Each write has its own, because the kernel reports a failed
    /// write-back only once for each handle. One of two concurrent syncs could otherwise miss the loss of its data.
    idle_handles: Vec<Arc<dyn File>>,
    buffers: Vec<AlignedBuffer>,
    /// The number of frames before the first one in `pending`. All of them are durable.
    durable: FrameCount,
    pending: VecDeque<Frame>,
    /// The error that makes all later commits fail.
    failure: Option<StorageError>,
}

#[derive(Debug)]
struct Frame {
    position: u64,
    length: usize,
    progress: Progress,
}

#[derive(Debug)]
enum Progress {
    /// Any thread that waits for the frame may write it. After a transient error, it is written again in place.
    Unwritten {
        buffer: AlignedBuffer,
        error: Option<StorageError>,
    },
    Writing,
    Durable,
}

impl Frames {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn wait<'a>(&self, mut state: MutexGuard<'a, State>) -> MutexGuard<'a, State> {
        self.write_ended.wait(&mut state);
        state
    }

    /// Directs later frames to another file. All frames so far must be durable.
    pub(super) fn switch_to(&self, path: &Path, handle: Arc<dyn File>) {
        let mut state = self.lock();
        assert!(state.pending.is_empty(), "a replay would continue in the new file after a missing frame");
        state.path = Some(path.into());
        state.idle_handles = vec![handle];
        state.buffers.clear();
    }

    pub(super) fn count(&self) -> FrameCount {
        let state = self.lock();
        state.durable + state.pending.len() as u64
    }

    /// Returns the position of the first frame that is not durable yet.
    ///
    /// # Errors
    /// A write has failed and was not repeated successfully. No frame may be added until it is.
    pub(super) fn first_pending_position(&self) -> Result<Option<u64>, StorageError> {
        let state = self.lock();
        let transient = state.pending.iter().find_map(|frame| match &frame.progress {
            Progress::Unwritten { error, .. } => error.as_ref(),
            Progress::Writing | Progress::Durable => None,
        });
        match state.failure.as_ref().or(transient) {
            Some(error) => Err(error.clone()),
            None => Ok(state.pending.front().map(|frame| frame.position)),
        }
    }

    /// Adds a frame, whose bytes `encode` provides. Calls must be in the order of their positions.
    pub(super) fn add(&self, position: u64, length: usize, encode: impl FnOnce(&mut [u8])) {
        let mut buffer = self.lock().buffers.pop().unwrap_or_default();
        encode(buffer.first(length));
        let progress = Progress::Unwritten { buffer, error: None };
        self.lock().pending.push_back(Frame { position, length, progress });
    }

    /// Returns once the first `count` frames are durable. Writes those that no other thread is writing.
    ///
    /// # Errors
    /// An I/O error. Unless it is transient, all later calls fail too.
    pub(super) fn make_durable(&self, fs: &dyn FileSystem, count: FrameCount) -> Result<(), StorageError> {
        let mut state = self.lock();
        loop {
            if let Some(error) = &state.failure {
                return Err(error.clone());
            }
            let awaited = count.saturating_sub(state.durable) as usize;
            if awaited == 0 {
                return Ok(());
            }
            // The newest frame is the caller's own. The others normally have a thread already.
            let is_unwritten = |frame: &Frame| matches!(frame.progress, Progress::Unwritten { .. });
            let unwritten = state.pending.iter().take(awaited).rposition(is_unwritten);
            state = match unwritten {
                Some(index) => self.write(fs, state, index)?,
                None => self.wait(state),
            };
        }
    }

    fn write<'a>(
        &'a self,
        fs: &dyn FileSystem,
        mut state: MutexGuard<'a, State>,
        index: usize,
    ) -> Result<MutexGuard<'a, State>, StorageError> {
        let number = state.durable + index as u64;
        let path = state.path.clone().expect("a journal without a file has no frames");
        let idle_handle = state.idle_handles.pop();
        let frame = &mut state.pending[index];
        let Frame { position, length, .. } = *frame;
        let Progress::Unwritten { mut buffer, .. } = std::mem::replace(&mut frame.progress, Progress::Writing) else {
            unreachable!("the caller has chosen an unwritten frame");
        };
        drop(state);

        let handle = idle_handle.unwrap_or_else(|| self.additional_handle(fs, &path));
        let written = handle.write_all_at(buffer.first(length), position).context("write", &path);
        let outcome = written.and_then(|()| handle.sync_data().sync_context(&path));

        let mut state = self.lock();
        state.idle_handles.push(handle);
        state.record_outcome(number, buffer, &outcome);
        self.write_ended.notify_all();
        outcome.map(|()| state)
    }

    /// Opens another handle. If that fails, for example for lack of file descriptors, waits for one that is in use.
    fn additional_handle(&self, fs: &dyn FileSystem, path: &Path) -> Arc<dyn File> {
        fs.open(path, OpenMode::Direct).unwrap_or_else(|error| {
            tracing::debug!(journal = %path.display(), "a write waits for an earlier one: {error}");
            let mut state = self.lock();
            loop {
                match state.idle_handles.pop() {
                    Some(handle) => return handle,
                    None => state = self.wait(state),
                }
            }
        })
    }

    /// Makes all later commits fail.
    pub(super) fn fail(&self, error: StorageError) {
        self.lock().failure = Some(error);
    }

    /// Waits for the running writes, discards the other frames, and closes the file. Later commits fail with `failure`.
    /// Without one, the discarded frames count as durable, so their entries must be durable in the segments.
    pub(super) fn close(&self, failure: Option<StorageError>) {
        let mut state = self.lock();
        while state.pending.iter().any(|frame| matches!(frame.progress, Progress::Writing)) {
            state = self.wait(state);
        }
        let durable = state.durable + state.pending.len() as u64;
        *state = State { durable, failure, ..State::default() };
    }
}

impl State {
    fn record_outcome(&mut self, number: u64, buffer: AlignedBuffer, outcome: &Result<(), StorageError>) {
        let frame = &mut self.pending[(number - self.durable) as usize];
        if let Err(error) = outcome {
            frame.progress = Progress::Unwritten { buffer, error: Some(error.clone()) };
            if !error.is_transient() {
                self.failure.get_or_insert_with(|| error.clone());
            }
            return;
        }
        frame.progress = Progress::Durable;
        if self.buffers.is_empty() || buffer.len() <= MAX_SPARE_BUFFER_BYTES {
            self.buffers.push(buffer);
        }
        while self.pending.front().is_some_and(|frame| matches!(frame.progress, Progress::Durable)) {
            self.pending.pop_front();
            self.durable += 1;
        }
    }
}
