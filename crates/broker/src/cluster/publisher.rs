use std::sync::Arc;

use raftsman_metadata::{MetadataDelta, MetadataImage};
use tokio::sync::watch;

use super::{BrokerStatus, MetadataCache};

/// A part of the broker that reacts to changes of the metadata.
pub trait MetadataSubscriber: Send + Sync {
    /// Applies a metadata change. Called from one thread, in order: `delta` is the difference between the previous
    /// call's image and `image`. May block.
    fn publish(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>);
}

/// Passes each new image to the broker's components, and then makes it visible to request handlers. Handlers therefore
/// see only metadata that the replicas have applied, except while a disk write is stuck.
pub(crate) struct Publisher {
    cache: MetadataCache,
    subscribers: Vec<Arc<dyn MetadataSubscriber>>,
}

impl Publisher {
    /// Creates a publisher that passes each image to `subscribers` in the given order.
    pub(crate) fn new(cache: MetadataCache, subscribers: Vec<Arc<dyn MetadataSubscriber>>) -> Publisher {
        Publisher { cache, subscribers }
    }

    /// Publishes images until the `images` channel closes. Runs on its own thread, because opening and closing logs may
    /// take long. Images that arrive while the thread is busy are applied in one step.
    ///
    /// Publishing starts with the first image that has this process's registration. Earlier images have settings, users
    /// and ACLs that may have been replaced long ago.
    pub(crate) async fn run(self, broker_status: Arc<BrokerStatus>, mut images: watch::Receiver<Arc<MetadataImage>>) {
        if images.wait_for(|image| broker_status.is_registered_in(image)).await.is_err() {
            return;
        }
        self.cache.receive_from(images.clone());
        images.mark_changed();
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
    use raftsman_env::sync::Mutex;
    use raftsman_metadata::{BrokerRegistration, BrokerState, Durability};
    use raftsman_types::{BrokerEpoch, BrokerId, IncarnationId, Uuid};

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

    const THIS_RUN: IncarnationId = IncarnationId(Uuid([1; 16]));

    fn image(version: u64, incarnation: IncarnationId) -> Arc<MetadataImage> {
        let registration = BrokerRegistration {
            id: BrokerId(1),
            broker_epoch: BrokerEpoch(1),
            incarnation,
            listeners: Vec::new(),
            inter_broker_listener: "IN".into(),
            rack: None,
            directories: Vec::new(),
            offline_directories: Vec::new(),
            state: BrokerState::Fenced,
            features: Vec::new(),
            boot_id: "".into(),
            log_durability: Durability::Flushed,
            is_cordoned: false,
        };
        let mut image = MetadataImage { version, ..MetadataImage::default() };
        image.brokers.insert(BrokerId(1), Arc::new(registration));
        Arc::new(image)
    }

    #[tokio::test]
    async fn images_of_earlier_runs_are_skipped_and_the_cache_is_updated_last() {
        let cache = MetadataCache::default();
        let recorder = Arc::new(Recorder { cache: cache.clone(), seen: Mutex::default() });
        let publisher = Publisher::new(cache.clone(), vec![recorder.clone()]);
        let (offered, images) = watch::channel(Arc::default());
        let running =
            raftsman_env::task::spawn(publisher.run(Arc::new(BrokerStatus::new(BrokerId(1), THIS_RUN, None)), images));
        offered.send_replace(image(1, IncarnationId::ZERO));
        raftsman_env::task::yield_now().await;
        assert_eq!((cache.load().version, cache.received().version), (0, 0));
        offered.send_replace(image(2, THIS_RUN));
        let mut shown = cache.subscribe();
        shown.wait_for(|image| image.version == 2).await.unwrap();
        offered.send_replace(image(5, THIS_RUN));
        shown.wait_for(|image| image.version == 5).await.unwrap();
        drop(offered);
        running.await.unwrap();
        assert_eq!(*recorder.seen.lock(), [(2, 0), (5, 2)]);
    }
}
