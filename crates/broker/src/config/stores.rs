use std::collections::BTreeMap;
use std::fmt::Debug;

use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_settings::listener;
use raftsman_types::BrokerId;

/// Validates dynamic changes to a node's listener keystores and truststores, before the changes are applied.
pub trait Stores: Debug + Send + Sync {
    /// Validates the keystore and truststore files that the settings in `altered` refer to (see [`altered_stores`]).
    /// `named` lists the keys that the request changes, and only the listeners of these keys are checked.
    ///
    /// # Errors
    /// The reason why the new stores cannot replace the current stores.
    fn check(&self, altered: &BTreeMap<String, String>, named: &[&str]) -> Result<(), String>;
}

/// A broker's dynamic keystore and truststore settings.
pub fn altered_stores(image: &MetadataImage, broker: BrokerId) -> BTreeMap<String, String> {
    let own = image.configs.get(&ConfigResource::broker(broker)).into_iter().flat_map(|own| own.iter());
    own.filter(|(key, _)| listener::is_store(key)).map(|(key, value)| (key.to_string(), value.to_string())).collect()
}
