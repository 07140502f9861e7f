use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_env::sync::Mutex;
use raftsman_metadata::{MetadataImage, features};

use super::sessions::Member;
use super::{ShareGroupSettings, ShareService};
use crate::config::ShareConfig;

/// The share sessions of one client connection. The sessions end when the connection closes.
#[derive(Default)]
pub struct ShareConnection {
    sessions: Mutex<HashMap<Member, (ShareService, u64)>>,
    longest_lock_ms: AtomicU64,
    last_settings: Mutex<Option<CachedSettings>>,
}

/// A group's settings in one metadata image.
struct CachedSettings {
    image: Weak<MetadataImage>,
    group: String,
    settings: ShareGroupSettings,
}

impl ShareConnection {
    /// Returns a group's settings, or `None` if share groups are disabled. The settings are cached until the metadata
    /// changes, because every request needs them, and the check for share groups visits every broker.
    pub(crate) fn settings(
        &self,
        image: &Arc<MetadataImage>,
        config: &ShareConfig,
        group: &str,
    ) -> Option<ShareGroupSettings> {
        let mut last = self.last_settings.lock();
        if !last.as_ref().is_some_and(|last| last.image.as_ptr() == Arc::as_ptr(image) && last.group == group) {
            *last = features::serves_share_groups(image).then(|| CachedSettings {
                image: Arc::downgrade(image),
                group: group.to_owned(),
                settings: ShareGroupSettings::of(image, config, group),
            });
        }
        last.as_ref().map(|last| last.settings.clone())
    }

    /// The longest duration for which records were locked over this connection. Closing the connection releases the
    /// records, so it may be idle for that long.
    pub(crate) fn longest_lock(&self) -> Duration {
        Duration::from_millis(self.longest_lock_ms.load(Ordering::Relaxed))
    }

    pub(crate) fn record_lock(&self, lock: Duration) {
        self.longest_lock_ms.fetch_max(lock.as_millis() as u64, Ordering::Relaxed);
    }

    pub(super) fn remember(&self, service: &ShareService, member: Member, id: u64) {
        let mut sessions = self.sessions.lock();
        if sessions.insert(member, (service.clone(), id)).is_none() {
            sessions.retain(|member, (service, id)| service.0.sessions.is_open(member, *id));
        }
    }
}

impl Drop for ShareConnection {
    fn drop(&mut self) {
        for (member, (service, id)) in self.sessions.get_mut().drain() {
            service.abort(&member, id);
        }
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::ConfigResource;

    use super::*;

    #[test]
    fn cached_settings_follow_the_group_and_the_metadata() {
        let connection = ShareConnection::default();
        let is_ordered = |image: &Arc<MetadataImage>, group| {
            connection.settings(image, &ShareConfig::default(), group).map(|settings| settings.is_ordered)
        };
        let mut image = Arc::new(MetadataImage::default());
        assert_eq!(is_ordered(&image, "g"), None);

        Arc::make_mut(&mut image).features.insert(features::SHARE_VERSION.into(), 1);
        assert_eq!(is_ordered(&image, "g"), Some(false));

        let ordered = [("share.delivery.order".into(), "key".into())].into();
        Arc::make_mut(&mut image).configs.insert(ConfigResource::group("g"), Arc::new(ordered));
        assert_eq!(["g", "g", "h"].map(|group| is_ordered(&image, group)), [Some(true), Some(true), Some(false)]);

        Arc::make_mut(&mut image).features.insert(features::SHARE_VERSION.into(), 0);
        assert_eq!(is_ordered(&image, "h"), None);
    }
}
