use std::collections::BTreeMap;
use std::fmt::Debug;

use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_settings::listener;
use raftsman_types::BrokerId;

/// The keystores and truststores of a node's listeners.
pub trait Stores: Debug + Send + Sync {
    /// Reads the files that would be in use with these [`altered_stores`], for the listeners of the
    /// keys that a request has `named`.
    ///
    /// # Errors
    /// Why they could not replace the present ones.
    fn check(&self, altered: &BTreeMap<String, String>, named: &[&str]) -> Result<(), String>;
}

/// The settings of keystores and truststores that were given to a broker while it runs.
pub fn altered_stores(image: &MetadataImage, broker: BrokerId) -> BTreeMap<String, String> {
    let own = image.configs.get(&ConfigResource::broker(broker)).into_iter().flat_map(|own| own.iter());
    own.filter(|(key, _)| listener::is_store(key)).map(|(key, value)| (key.to_string(), value.to_string())).collect()
}
