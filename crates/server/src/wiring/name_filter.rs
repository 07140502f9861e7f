use raftsman_broker::config::NameFilter;
use raftsman_config::{ConfigError, Settings};
use raftsman_metadata::NamePattern;
use raftsman_settings::Setting;

/// Compiles a pair of regular expressions. An empty value counts as not set.
pub(super) fn name_filter(
    settings: &Settings,
    include: Setting<String>,
    exclude: Setting<String>,
) -> Result<NameFilter, ConfigError> {
    let compile = |key: Setting<String>| {
        let Some(text) = settings.get(key).filter(|text| !text.is_empty()) else { return Ok(None) };
        let rejected = |why| settings.reject(key, format!("a regular expression such as orders-.* ({why})"));
        NamePattern::new(&text).map(Some).map_err(rejected)
    };
    Ok(NameFilter { include: compile(include)?, exclude: compile(exclude)? })
}
