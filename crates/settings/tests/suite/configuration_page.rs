//! Checks that `docs/configuration.md` matches the table of settings. To generate the page after a
//! change of the table, run `WRITE_DOCS=1 cargo test -p raftsman-settings
//! configuration_page`.

use std::fmt::Display;
use std::path::Path;

use raftsman_settings::{
    ConfigGroup, ConfigKey, ConfigKind, ConfigUpdate, GroupSettings, MissingProtection, TopicConfig, listener, node,
};

/// The page is written by hand up to the line that starts like this.
const GENERATED: &str = "<!-- From here on generated";

/// Settings that have no effect, but whose values the `tls` crate restricts. They get a row, because
/// they are not simply ignored.
const RESTRICTED: [&str; 5] = [
    node::SECURITY_PROVIDERS.name(),
    node::SSL_KEYMANAGER_ALGORITHM.name(),
    node::SSL_TRUSTMANAGER_ALGORITHM.name(),
    node::SSL_PROVIDER.name(),
    node::SSL_ENGINE_FACTORY_CLASS.name(),
];

#[test]
fn the_configuration_page_matches_the_table_of_settings() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/configuration.md");
    let page = std::fs::read_to_string(&path).expect("the page is there");
    let marker = page.lines().position(|line| line.starts_with(GENERATED));
    let marker = marker.expect("the page has the line after which it is generated");
    let expected = page.split_inclusive('\n').take(marker + 1).collect::<String>() + &tables();
    if std::env::var_os("WRITE_DOCS").is_some() {
        std::fs::write(&path, &expected).expect("the page can be written");
    }
    let is_current = page == expected || std::env::var_os("WRITE_DOCS").is_some();
    assert!(is_current, "docs/configuration.md is out of date: the top of this file says how to generate it");
}

fn tables() -> String {
    let mut text = per_listener();
    text += &section("Topic settings", TopicConfig::KEYS, false);
    text += &section("Group settings", GroupSettings::KEYS, false);
    text.extend(ConfigGroup::OF_NODES.iter().map(|group| section(group.title, group.keys, true)));
    text += "\n## Unsupported settings\n\nA node fails at startup if one of these settings names a custom class.\n\n";
    text += &header(&["Setting", "Why it is unsafe to ignore"]);
    text.extend(MissingProtection::ALL.iter().map(|it| row(&[&format!("`{}`", it.name), it.consequence])));
    text
}

fn per_listener() -> String {
    const FAMILIES: [&str; 2] = ["sasl.login.", "sasl.oauthbearer."];
    let others = ConfigKey::of_nodes().map(|key| key.name).filter(|name| {
        listener::is_served(name)
            && !listener::LIMITS.contains(name)
            && !FAMILIES.iter().any(|family| name.starts_with(family))
    });
    let patterns = |prefixes: &[&str]| names(prefixes.iter().map(|prefix| format!("{prefix}*")));
    [
        "\n".to_owned(),
        header(&["Settings", "Update mode"]),
        row(&[&names(listener::LIMITS), "dynamic"]),
        row(&[&patterns(&listener::STORES), "dynamic, per broker"]),
        row(&[&format!("other `ssl.*`, {}, {}", patterns(&FAMILIES), names(others)), "restart"]),
    ]
    .concat()
}

fn section(title: &str, keys: &[ConfigKey], has_update_mode: bool) -> String {
    let supported = keys.iter().filter(|key| MissingProtection::ALL.iter().all(|it| it.name != key.name));
    let (described, ignored): (Vec<&ConfigKey>, Vec<&ConfigKey>) =
        supported.partition(|key| key.has_effect || RESTRICTED.contains(&key.name));
    let mut columns = vec!["Setting", "Type", "Default", "Description"];
    if has_update_mode {
        columns.insert(3, "Update mode");
    }
    let mut text = format!("\n## {title}\n\n{}", header(&columns));
    for key in described {
        let default = key.default.map_or("–".to_owned(), |default| format!("`{default}`").replace("``", "empty"));
        let (name, kind) = (format!("`{}`", key.name), type_name(key.kind));
        let mut cells = vec![name.as_str(), &kind, &default, key.documentation];
        if has_update_mode {
            cells.insert(3, update_mode(key.update));
        }
        text += &row(&cells);
    }
    if ignored.is_empty() {
        return text;
    }
    format!("{text}\nAccepted but ignored: {}.\n", names(ignored.iter().map(|key| key.name)))
}

fn header(columns: &[&str]) -> String {
    format!("{}|{}\n", row(columns), "---|".repeat(columns.len()))
}

fn row(cells: &[&str]) -> String {
    format!("| {} |\n", cells.join(" | "))
}

fn names(names: impl IntoIterator<Item: Display>) -> String {
    names.into_iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// Kafka's name of the type, or the allowed values.
fn type_name(kind: ConfigKind) -> String {
    match kind {
        ConfigKind::Boolean => "boolean".to_owned(),
        ConfigKind::Short { min, max } => bounded("short", (min, max), (i16::MIN.into(), i16::MAX.into())),
        ConfigKind::Int { min, max } => bounded("int", (min, max), (i32::MIN.into(), i32::MAX.into())),
        ConfigKind::IntOr { min, max, or } => format!("int, {min} to {max} or {or}"),
        ConfigKind::Long { min, max } => bounded("long", (min, max), (i64::MIN, i64::MAX)),
        ConfigKind::Double { min, max } => bounded("double", (min, max), (f64::MIN, f64::MAX)),
        ConfigKind::Text => "string".to_owned(),
        ConfigKind::Class => "class".to_owned(),
        ConfigKind::Password => "password".to_owned(),
        ConfigKind::OneOf(words) | ConfigKind::OneOfAnyCase(words) => names(words),
        ConfigKind::List | ConfigKind::ThrottledReplicas | ConfigKind::HostLimits => "list".to_owned(),
        ConfigKind::ListOf(words) => format!("list of {}", names(words)),
    }
}

/// Omits the bounds that are those of the type.
fn bounded<T: Display + PartialEq>(name: &str, (min, max): (T, T), (type_min, type_max): (T, T)) -> String {
    match (min == type_min, max == type_max) {
        (true, true) => name.to_owned(),
        (false, true) => format!("{name} ≥{min}"),
        (_, false) => format!("{name}, {min} to {max}"),
    }
}

fn update_mode(update: ConfigUpdate) -> &'static str {
    match update {
        ConfigUpdate::AtStart | ConfigUpdate::NotYet => "restart",
        ConfigUpdate::Running => "dynamic",
        ConfigUpdate::ClusterWide => "cluster-wide",
        ConfigUpdate::OnlyRunning => "dynamic only",
    }
}
