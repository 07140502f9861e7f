use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use raftsman_env::sync::Mutex;
use raftsman_metadata::MetadataImage;
use tokio::sync::{OnceCell, watch};

/// The size limit for the recent entries that are kept for lagging watchers, such as brokers that replicate the
/// metadata. A watcher that is further behind gets a snapshot.
const MAX_TAIL_BYTES: usize = 2 << 20;
const MAX_TAIL_BATCHES: usize = 4096;

/// Publishes the applied metadata to code outside of Raft: the current image and the most recent entries.
#[derive(Debug)]
pub(crate) struct MetadataFeed {
    state: Mutex<FeedState>,
    version: watch::Sender<u64>,
}

#[derive(Debug, Default)]
struct FeedState {
    image: MetadataImage,
    /// The most recently applied batches in encoded form, oldest first. They let a lagging watcher catch up
    /// without a snapshot.
    tail: VecDeque<Bytes>,
    tail_bytes: usize,
    /// The total size of the entries applied since the last snapshot was requested.
    log_bytes: u64,
    snapshot: Weak<SharedSnapshot>,
}

/// An image for all watchers that need one at about the same time.
#[derive(Debug)]
pub(crate) struct SharedSnapshot {
    pub image: MetadataImage,
    /// The first watcher encodes them.
    pub parts: OnceCell<Vec<Bytes>>,
}

/// The result of [`MetadataFeed::read_from`]: what a watcher needs next to catch up with the metadata.
#[derive(Debug)]
pub(crate) enum FeedRead {
    UpToDate,
    /// The next batches that the watcher lacks, oldest first.
    Batches(Vec<Bytes>),
    /// The whole image, sent if the batches that follow the watcher's version are no longer kept.
    Snapshot(Arc<SharedSnapshot>),
}

impl Default for MetadataFeed {
    fn default() -> MetadataFeed {
        MetadataFeed { state: Mutex::default(), version: watch::Sender::new(0) }
    }
}

impl MetadataFeed {
    /// The last applied image. Cloning it is cheap.
    pub fn image(&self) -> MetadataImage {
        self.state.lock().image.clone()
    }

    /// Subscribes to the image's version.
    pub fn watch_version(&self) -> watch::Receiver<u64> {
        self.version.subscribe()
    }

    /// Publishes newly applied entries: the encoded `batches`, and the `image` that results from them.
    pub fn advance(&self, image: MetadataImage, batches: Vec<Bytes>) {
        let version = image.version;
        let mut state = self.state.lock();
        state.image = image;
        for batch in batches {
            state.tail_bytes += batch.len();
            state.log_bytes += batch.len() as u64;
            state.tail.push_back(batch);
        }
        // Always keep the newest entry, however large. Otherwise every watcher would need a full snapshot.
        while state.tail.len() > 1 && (state.tail_bytes > MAX_TAIL_BYTES || state.tail.len() > MAX_TAIL_BATCHES) {
            let Some(batch) = state.tail.pop_front() else { break };
            state.tail_bytes -= batch.len();
        }
        drop(state);
        self.version.send_replace(version);
    }

    /// Replaces the image with one loaded from a snapshot, and discards the retained batches.
    pub fn replace(&self, image: MetadataImage) {
        let version = image.version;
        *self.state.lock() = FeedState { image, ..FeedState::default() };
        self.version.send_replace(version);
    }

    /// Returns whether the entries since the last snapshot have reached `limit_bytes`, and resets the count if so.
    pub fn take_log_bytes(&self, limit_bytes: u64) -> bool {
        let mut state = self.state.lock();
        let reached = state.log_bytes >= limit_bytes;
        if reached {
            state.log_bytes = 0;
        }
        reached
    }

    /// Returns the batches or the snapshot that a watcher at `version` needs next.
    pub fn read_from(&self, version: u64, max_batches: usize) -> FeedRead {
        let mut state = self.state.lock();
        let Some(behind) = state.image.version.checked_sub(version).filter(|behind| *behind > 0) else {
            return FeedRead::UpToDate;
        };
        match usize::try_from(behind).ok().and_then(|behind| state.tail.len().checked_sub(behind)) {
            Some(skip) => FeedRead::Batches(state.tail.iter().skip(skip).take(max_batches).cloned().collect()),
            None => {
                // An earlier snapshot serves as well, while the batches after it are kept.
                let is_recent =
                    |it: &Arc<SharedSnapshot>| it.image.version + state.tail.len() as u64 >= state.image.version;
                let new = || Arc::new(SharedSnapshot { image: state.image.clone(), parts: OnceCell::new() });
                let snapshot = state.snapshot.upgrade().filter(is_recent).unwrap_or_else(new);
                state.snapshot = Arc::downgrade(&snapshot);
                FeedRead::Snapshot(snapshot)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(version: u64) -> MetadataImage {
        MetadataImage { version, ..MetadataImage::default() }
    }

    fn batch(base_version: u8) -> Bytes {
        vec![base_version; 1 << 20].into()
    }

    #[test]
    fn watchers_get_batches_while_they_are_kept_and_a_snapshot_after() {
        let feed = MetadataFeed::default();
        assert!(matches!(feed.read_from(0, 10), FeedRead::UpToDate));
        feed.advance(image(1), vec![batch(0)]);
        feed.advance(image(2), vec![batch(1)]);
        let versions = |read| match read {
            FeedRead::Batches(batches) => batches.iter().map(|b| b[0]).collect::<Vec<_>>(),
            other => panic!("{other:?}"),
        };
        assert_eq!(versions(feed.read_from(0, 10)), [0, 1]);
        assert_eq!(versions(feed.read_from(0, 1)), [0]);
        assert_eq!(versions(feed.read_from(1, 10)), [1]);
        assert!(matches!(feed.read_from(2, 10), FeedRead::UpToDate));
        assert!(matches!(feed.read_from(9, 10), FeedRead::UpToDate), "a watcher may be ahead of this controller");
        feed.advance(image(3), vec![batch(2)]);
        assert!(
            matches!(feed.read_from(0, 10), FeedRead::Snapshot(i) if i.image.version == 3),
            "the first batch was dropped"
        );
        assert_eq!(versions(feed.read_from(1, 10)), [1, 2]);
        feed.replace(image(7));
        assert!(matches!(feed.read_from(3, 10), FeedRead::Snapshot(i) if i.image.version == 7));
    }

    #[test]
    fn watchers_share_a_snapshot_while_the_batches_after_it_are_kept() {
        let feed = MetadataFeed::default();
        let snapshot = || match feed.read_from(0, 10) {
            FeedRead::Snapshot(snapshot) => snapshot,
            other => panic!("{other:?}"),
        };
        feed.replace(image(7));
        let first = snapshot();
        feed.advance(image(9), vec![batch(7), batch(8)]);
        assert!(Arc::ptr_eq(&first, &snapshot()));
        feed.advance(image(10), vec![batch(9)]);
        assert_eq!(snapshot().image.version, 10);
    }
}
