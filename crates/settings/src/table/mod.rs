//! The table of all settings, with a row for each. It decides what a node accepts in its file, what
//! can be altered while it runs, and what DescribeConfigs returns. `docs/configuration.md` is
//! generated from it.
//!
//! The columns are: the constant and its type, the name, the allowed values, the default (`none` if
//! it is null in Kafka), when a new value takes effect, `Live` if this version acts on the setting
//! or `Idle` if not, the [`Origin`], the broker settings that it falls back to, the [`Handling`] in
//! brackets, and the documentation. A topic or group setting without its handling does not compile.
//!
//! `WhereSet` marks settings that Kafka's brokers do not list: those for tests, those of older
//! versions, and our own. DescribeConfigs returns them only if they are set or requested by name,
//! so that tools that compare brokers with Kafka's find no unknown settings.

use raftsman_types::PreferredRacks;

use crate::row::Danger::{AnyChange, Becomes, LaterStart, Lower, LowerLimit};
use crate::row::{
    ConfigKey, ConfigKind, ConfigUpdate, Copied, Guard, Handling, OfGroup, OfNode, OfSubscription, OfTopic, Origin,
    Restored, Setting, Synonym,
};
use crate::value::{CleanupPolicy, CordonedLogDirs, Durability, List, ShareBegin, ThrottledReplicas, TimestampType};

/// Declares a constant for each row, and `KEYS` with all rows.
macro_rules! settings {
    (@default none) => { None };
    (@default $text:literal) => { Some($text) };
    (@effect Live) => { true };
    (@effect Idle) => { false };
    (@listed) => { true };
    (@listed WhereSet) => { false };
    (@synonyms) => { &[] };
    (@synonyms $synonyms:expr) => { $synonyms };
    (@handling OfTopic $copied:expr, $restored:expr, $guard:expr) => {
        Handling { copied: $copied, restored: $restored, guard: $guard }
    };
    (@handling OfGroup $guard:expr) => { Handling { guard: $guard, ..Handling::NONE } };
    (@handling OfNode) => { Handling::NONE };
    (@handling OfSubscription) => { Handling::NONE };
    ($scope:ident: $(
        $constant:ident: $type:ty = $name:literal, $kind:expr, $default:tt, $update:ident,
        $effect:ident $($listed:ident)?, $origin:ident $(, $synonyms:expr)?;
        $([$($handling:expr),+])?
        $documentation:literal
    )*) => {
        $(
            #[doc = $documentation]
            pub const $constant: Setting<$type, $scope> = Setting::new(&ConfigKey {
                name: $name,
                kind: $kind,
                default: settings!(@default $default),
                update: ConfigUpdate::$update,
                has_effect: settings!(@effect $effect),
                is_listed: settings!(@listed $($listed)?),
                origin: Origin::$origin,
                handling: settings!(@handling $scope $($($handling),+)?),
                synonyms: settings!(@synonyms $($synonyms)?),
                documentation: $documentation,
            });
        )*
        pub(super) const KEYS: &[ConfigKey] = &[$(*$constant.key()),*];
    };
}

pub mod client_metrics;
pub mod group;
pub mod node;
pub mod topic;

pub(crate) const TOPIC_KEYS: &[ConfigKey] = topic::KEYS;
pub(crate) const GROUP_KEYS: &[ConfigKey] = group::KEYS;
pub(crate) const CLIENT_METRICS_KEYS: &[ConfigKey] = client_metrics::KEYS;

/// The settings of nodes on one subject.
#[derive(Debug, Clone, Copy)]
pub struct ConfigGroup {
    pub title: &'static str,
    pub keys: &'static [ConfigKey],
}

const DROPS_JOBS: &str = "failed jobs are no longer saved";

const BOOLEAN: ConfigKind = ConfigKind::Boolean;
const SHORT: ConfigKind = short(i16::MIN as i64);
const INT: ConfigKind = int(i32::MIN as i64);
const LONG: ConfigKind = long(i64::MIN);
const DOUBLE: ConfigKind = double(f64::MIN, f64::MAX);
const TEXT: ConfigKind = ConfigKind::Text;
const CLASS: ConfigKind = ConfigKind::Class;
const PASSWORD: ConfigKind = ConfigKind::Password;
const LIST: ConfigKind = ConfigKind::List;
const THROTTLED_REPLICAS: ConfigKind = ConfigKind::ThrottledReplicas;
const HOST_LIMITS: ConfigKind = ConfigKind::HostLimits;
const CODEC: ConfigKind = one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]);

const fn short(min: i64) -> ConfigKind {
    ConfigKind::Short { min, max: i16::MAX as i64 }
}

const fn int(min: i64) -> ConfigKind {
    int_to(min, i32::MAX as i64)
}

const fn int_to(min: i64, max: i64) -> ConfigKind {
    ConfigKind::Int { min, max }
}

const fn int_or(min: i64, max: i64, or: i64) -> ConfigKind {
    ConfigKind::IntOr { min, max, or }
}

const fn long(min: i64) -> ConfigKind {
    ConfigKind::Long { min, max: i64::MAX }
}

const fn double(min: f64, max: f64) -> ConfigKind {
    ConfigKind::Double { min, max }
}

const fn one_of(words: &'static [&'static str]) -> ConfigKind {
    ConfigKind::OneOf(words)
}

const fn any_case(words: &'static [&'static str]) -> ConfigKind {
    ConfigKind::OneOfAnyCase(words)
}

const fn list_of(words: &'static [&'static str]) -> ConfigKind {
    ConfigKind::ListOf(words)
}

const fn same<T>(setting: Setting<T>) -> Synonym {
    scaled(setting, 1)
}

const fn scaled<T>(setting: Setting<T>, factor: i64) -> Synonym {
    Synonym { name: setting.name(), factor }
}
