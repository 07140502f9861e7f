use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_env::time::Instant;
use raftsman_metadata::MetadataImage;
use raftsman_net::SaslServer;
use tokio::sync::watch;

use crate::steering::SharedPeerTable;

/// A shared handle to the current metadata image, which request handlers read. Cheap to clone and to load.
#[derive(Clone)]
pub struct MetadataCache {
    image: Arc<watch::Sender<Arc<MetadataImage>>>,
    /// The value that [`MetadataCache::quota_generation`] returns, with `None` stored as 0.
    quota_generation: Arc<AtomicU64>,
    publishing: Arc<Mutex<()>>,
    /// Updated before an image is published, so that no request sees a fencing that the table lacks.
    peers: SharedPeerTable,
    /// The images that this broker has received, but may not have applied and published yet.
    received: Arc<OnceLock<watch::Receiver<Arc<MetadataImage>>>>,
    /// The listeners that look up credentials here. Unlike a subscriber, they miss no image, and therefore no deletion.
    listeners: Arc<Mutex<Vec<Weak<SaslServer>>>>,
}

impl Default for MetadataCache {
    fn default() -> MetadataCache {
        MetadataCache::new(Arc::default())
    }
}

impl MetadataCache {
    pub fn new(image: Arc<MetadataImage>) -> MetadataCache {
        let quota_generation = Arc::new(AtomicU64::new(quota_generation(&image)));
        MetadataCache {
            image: Arc::new(watch::Sender::new(image)),
            quota_generation,
            publishing: Arc::default(),
            peers: SharedPeerTable::default(),
            received: Arc::default(),
            listeners: Arc::default(),
        }
    }

    /// The current image. Load it once per request, so that the response is consistent.
    pub fn load(&self) -> Arc<MetadataImage> {
        self.image.borrow().clone()
    }

    /// Lets callers detect without a lock that their cached quotas may be stale. Returns a number that changes with
    /// every metadata version, or `None` if no quotas are configured.
    pub fn quota_generation(&self) -> Option<u64> {
        Some(self.quota_generation.load(Ordering::Acquire)).filter(|generation| *generation > 0)
    }

    /// Sets the channel on which metadata images arrive from the controller, before this broker has applied them. The
    /// `received` method reads from it. Only the first call has an effect.
    pub(crate) fn receive_from(&self, images: watch::Receiver<Arc<MetadataImage>>) {
        self.received.get_or_init(|| images);
    }

    /// The newest image that this broker has received, which requests may not see yet.
    pub(crate) fn received(&self) -> Arc<MetadataImage> {
        self.received.get().map_or_else(|| self.load(), |images| images.borrow().clone())
    }

    /// Subscribes to published images. A slow receiver sees only the latest image.
    pub fn subscribe(&self) -> watch::Receiver<Arc<MetadataImage>> {
        self.image.subscribe()
    }

    /// Publishes `image` unless a newer image is already published. Normally called after replicas and coordinators
    /// have applied the image. While a disk write is stuck, it is called without waiting for them.
    pub(crate) fn publish_if_newer(&self, image: Arc<MetadataImage>) {
        let _one_at_a_time = self.publishing.lock();
        let shown = self.load();
        if image.version >= shown.version && !Arc::ptr_eq(&image, &shown) {
            self.publish(image);
        }
    }

    /// Makes `image` the image that request handlers see.
    pub fn publish(&self, image: Arc<MetadataImage>) {
        let before = self.load();
        self.peers.update(|peers| peers.on_metadata(&before, &image, Instant::now()));
        let changes_credentials = before.scram_users != image.scram_users || before.tokens != image.tokens;
        let mut other = image;
        // `quota_generation` tells readers that their cached quotas may be stale. Update it under the image's lock, so
        // that a reader that sees the new value also loads the new image. The old image is dropped after the lock is
        // released.
        self.image.send_modify(|shown| {
            std::mem::swap(shown, &mut other);
            self.quota_generation.store(quota_generation(shown), Ordering::Release);
        });
        if changes_credentials {
            self.listeners.lock().iter().filter_map(Weak::upgrade).for_each(|it| it.end_revoked_sessions());
        }
    }

    pub(super) fn add_listener(&self, listener: &Arc<SaslServer>) {
        self.listeners.lock().push(Arc::downgrade(listener));
    }

    pub fn peers(&self) -> &SharedPeerTable {
        &self.peers
    }

    /// Waits until the image has at least this version. Returns false after `timeout`.
    pub async fn wait_for_version(&self, version: u64, timeout: Duration) -> bool {
        let mut images = self.image.subscribe();
        let reached = images.wait_for(|image| image.version >= version);
        matches!(raftsman_env::time::timeout(timeout, reached).await, Ok(Ok(_)))
    }
}

fn quota_generation(image: &MetadataImage) -> u64 {
    if image.quotas.is_empty() { 0 } else { image.version.saturating_add(1) }
}
