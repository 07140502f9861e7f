use std::sync::Arc;

use raftsman_metadata::{MetadataDelta, MetadataImage};
use tokio::sync::watch;

use super::MetadataCache;

/// A part of the broker that reacts to changes of the metadata.
pub trait MetadataSubscriber: Send + Sync {
    /// Applies a change. Called from one thread and in order; each delta starts where the last one
    /// ended. May block.
    fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>);
}

/// Passes each new image to all parts of the broker, and then shows it to requests. So a request
/// sees no metadata that the replicas have not applied, unless a write is stuck.
pub(crate) struct Publisher {
    cache: MetadataCache,
    subscribers: Vec<Arc<dyn MetadataSubscriber>>,
}

impl Publisher {
    /// Passes images to `subscribers` in this order.
    pub(crate) fn new(cache: MetadataCache, subscribers: Vec<Arc<dyn MetadataSubscriber>>) -> Publisher {
        Publisher { cache, subscribers }
    }

    /// Publishes images until the sender is gone. This has its own thread, because opening and
    /// closing logs may take long. Images that arrive meanwhile are applied in one step.
    pub(crate) async fn run(self, mut images: watch::Receiver<Arc<MetadataImage>>) {
        let mut applied = self.cache.load();
        while images.changed().await.is_ok() {
            let image = images.borrow_and_update().clone();
            let delta = MetadataDelta::between(&applied, &image);
            for subscriber in &self.subscribers {
                subscriber.publish(&delta, &image);
            }
            self.cache.publish_if_newer(image.clone());
            applied = image;
        }
    }
}

#[cfg(test)]
mod tests {
    use parking_lot::Mutex;

    use super::*;

    struct Recorder {
        cache: MetadataCache,
        seen: Mutex<Vec<(u64, u64)>>,
    }

    impl MetadataSubscriber for Recorder {
        fn publish(&self, _delta: &MetadataDelta, image: &Arc<MetadataImage>) {
            self.seen.lock().push((image.version, self.cache.load().version));
        }
    }

    fn image(version: u64) -> Arc<MetadataImage> {
        Arc::new(MetadataImage { version, ..MetadataImage::default() })
    }

    #[tokio::test]
    async fn the_cache_shows_an_image_last_of_all() {
        let cache = MetadataCache::default();
        let recorder = Arc::new(Recorder { cache: cache.clone(), seen: Mutex::default() });
        let publisher = Publisher::new(cache.clone(), vec![recorder.clone()]);
        let (offered, images) = watch::channel(image(0));
        let running = tokio::spawn(publisher.run(images));
        offered.send_replace(image(1));
        let mut shown = cache.subscribe();
        shown.wait_for(|image| image.version == 1).await.unwrap();
        offered.send_replace(image(5));
        shown.wait_for(|image| image.version == 5).await.unwrap();
        drop(offered);
        running.await.unwrap();
        assert_eq!(*recorder.seen.lock(), [(1, 0), (5, 1)]);
    }
}
