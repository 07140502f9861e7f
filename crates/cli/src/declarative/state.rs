//! What a cluster has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raftsman_changes::values::Scope;
use raftsman_client::{ConfigEntry, ConfigSource, QuotaEntity};
use raftsman_metadata::Acl;
use raftsman_settings::Guard;

use super::spec::Settings;

/// The part of a cluster that has been read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub topics: BTreeMap<String, TopicState>,
    pub groups: BTreeMap<String, Config>,
    /// The names that are known to have neither settings nor a share group, so that no setting can lose jobs.
    pub unused_groups: BTreeSet<String>,
    /// `None` if the cluster has no authorizer.
    pub acls: Option<BTreeSet<Acl>>,
    /// `allow.everyone.if.no.acl.found`, if it is known.
    pub allows_everyone: Option<bool>,
    /// The known `super.users`, without `User:`.
    pub super_users: BTreeSet<Arc<str>>,
    pub quotas: BTreeMap<QuotaEntity, Config>,
    /// The cluster's own spelling of each entity in `quotas`. Kafka stores an IP address as it was written.
    pub quota_spellings: BTreeMap<QuotaEntity, QuotaEntity>,
}

/// What is known of how the authorizer treats the caller. Kafka's protocol has no request for that.
#[derive(Debug)]
pub struct Identity {
    /// Unknown for a client certificate, which the broker maps to a name.
    pub principal: Option<String>,
    /// Whether the caller has an OAuth token. Only the brokers know which claim lists its groups.
    pub may_have_groups: bool,
    /// Whether ACLs do not restrict the caller, as for a super user.
    pub is_exempt: Option<bool>,
    /// `allow.everyone.if.no.acl.found`.
    pub allows_everyone: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicState {
    pub partitions: i32,
    /// The distinct replica counts of the partitions, once their reassignments have finished.
    pub replication_factors: BTreeSet<usize>,
    /// Whether a cluster link keeps the topic read-only.
    pub is_mirror: bool,
    pub config: Config,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Config {
    pub overrides: Settings,
    /// The values that apply without an override, for overridden and guarded settings. Unknown ones are missing.
    pub defaults: Settings,
    /// The sensitive settings, whose values the broker hides, and whether each is overridden.
    pub hidden: BTreeMap<String, bool>,
}

impl Config {
    /// Reads the settings of a topic or group, which were described with synonyms.
    pub fn from_entries(scope: Scope, entries: &[ConfigEntry]) -> Config {
        let is_own = |source| source == ConfigSource::TOPIC || source == ConfigSource::GROUP;
        let normalized = |name: &str, value: &str| scope.normalize_value(name, value).unwrap_or_else(|_| value.into());
        let mut config = Config::default();
        for ConfigEntry { name, value, source, is_sensitive, synonyms } in entries {
            let default = if *is_sensitive {
                config.hidden.insert(name.clone(), is_own(*source));
                None
            } else if is_own(*source) {
                config.overrides.insert(name.clone(), normalized(name, value.as_deref().unwrap_or_default()));
                let key = scope.key(name);
                match synonyms.iter().find(|synonym| !is_own(synonym.source)) {
                    Some(inherited) => inherited.value.as_ref().map(|value| {
                        let unit = key.and_then(|key| key.synonyms.iter().find(|it| it.name == inherited.name));
                        unit.and_then(|unit| unit.scaled(value)).unwrap_or_else(|| value.clone())
                    }),
                    // No broker setting can change this default.
                    None => key.filter(|key| key.synonyms.is_empty()).and_then(|key| key.default).map(str::to_owned),
                }
            } else {
                value.clone().filter(|_| scope.key(name).is_some_and(|key| key.handling.guard != Guard::Never))
            };
            config.defaults.extend(default.map(|default| (name.clone(), normalized(name, &default))));
        }
        config
    }
}
