use raftsman_broker::config::NameFilter;
use raftsman_config::{ConfigError, Settings};
use raftsman_metadata::NamePattern;
use raftsman_settings::Setting;

/// Compiles two lists of regular expressions. An empty value is treated as unset.
pub(super) fn name_filter(
    settings: &Settings,
    include: Setting<String>,
    exclude: Setting<String>,
) -> Result<NameFilter, ConfigError> {
    let compile = |key: Setting<String>| {
        let Some(text) = settings.get(key).filter(|text| !text.trim().is_empty()) else { return Ok(None) };
        let rejected = |why| settings.reject(key, format!("a regular expression such as orders-.* ({why})"));
        compile_list(&text).map(Some).map_err(rejected)
    };
    Ok(NameFilter { include: compile(include)?, exclude: compile(exclude)? })
}

/// Compiles comma-separated expressions, as MirrorMaker takes them. A wildcard such as `test-*` is rejected, because it
/// is a valid expression that would silently match none of the intended names.
fn compile_list(text: &str) -> Result<NamePattern, String> {
    let mut expressions = Vec::new();
    let mut start = 0;
    let mut depth = 0_usize;
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => {
                characters.next();
            }
            '[' | '{' => depth += 1,
            ']' | '}' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                expressions.push(text[start..at].trim());
                start = at + 1;
            }
            'a'..='z' | 'A'..='Z' | '0'..='9' | '-' | '_' if depth == 0 && characters.as_str().starts_with('*') => {
                return Err("write .* instead of * to match any text".to_owned());
            }
            _ => {}
        }
    }
    expressions.push(text[start..].trim());
    NamePattern::new(&expressions.join("|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_separate_expressions_and_wildcards_are_rejected() {
        let pattern = compile_list(r"orders, test-.*,a{1,2}\d*,x[,]y ").unwrap();
        for name in ["orders", "test-1", "aa7", "x,y"] {
            assert!(pattern.matches(name), "{name}");
        }
        assert!(!pattern.matches("orders-eu"));
        for wildcard in ["*", "test-*", "a,orders*"] {
            assert!(compile_list(wildcard).is_err(), "{wildcard}");
        }
    }
}
