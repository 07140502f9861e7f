//! The JAAS file that Java's options name, as in
//! `KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/jaas.conf`.

use std::collections::BTreeMap;
use std::path::Path;

use raftsman_settings::syntax::jaas::{self, LoginModule};

use super::process::{Variables, read_text};

/// Variables whose words reach the JVM of Kafka's scripts. Later ones win.
const OPTIONS: [&str; 5] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_OPTS", "EXTRA_ARGS", "_JAVA_OPTIONS"];
const PROPERTY: &str = "java.security.auth.login.config";

/// A JAAS file. It is read when a login is needed.
#[derive(Debug, Clone)]
pub(crate) struct JaasFile {
    pub path: String,
    /// What `-Dname=value` has set. The file's values may refer to these as `${name}`.
    system_properties: BTreeMap<String, String>,
}

impl JaasFile {
    pub(crate) fn named_in(variables: &Variables) -> Option<JaasFile> {
        // Compose files pass on quotes that a shell would remove.
        let unquoted = |text: &str| text.trim_matches(['"', '\'']).to_owned();
        let words = OPTIONS.iter().filter_map(|name| variables.get(*name)).flat_map(|text| text.split_whitespace());
        let pairs = words.filter_map(|word| word.trim_start_matches(['"', '\'']).strip_prefix("-D")?.split_once('='));
        let system_properties: BTreeMap<_, _> = pairs.map(|(name, value)| (name.to_owned(), unquoted(value))).collect();
        // A second `=` tells Java to read no other file.
        let path = system_properties.get(PROPERTY)?.trim_start_matches('=');
        let path = path.strip_prefix("file://").or_else(|| path.strip_prefix("file:")).unwrap_or(path);
        Some(JaasFile { path: path.to_owned(), system_properties })
    }

    /// The name and the modules of the first of these sections that the file has.
    ///
    /// # Errors
    /// The file cannot be read or understood. The message names it.
    pub(crate) fn section(&self, names: &[&str]) -> Result<Option<(String, Vec<LoginModule>)>, String> {
        let path = &self.path;
        let text = read_text(Path::new(path));
        let text =
            text.map_err(|error| format!("cannot read the JAAS file {path}, which -D{PROPERTY} names: {error}"))?;
        let mut sections = jaas::parse_file(&text).map_err(|why| format!("the JAAS file {path}: {why}"))?;
        let Some((name, mut modules)) = names.iter().find_map(|name| sections.remove_entry(*name)) else {
            return Ok(None);
        };
        let name = format!("section {name} of the JAAS file {path}");
        for (option, value) in modules.iter_mut().flat_map(|module| &mut module.options) {
            *value = self.expand(value).ok_or_else(|| {
                format!(
                    "{name}: {option} has a placeholder ${{NAME}} without -DNAME=VALUE in KAFKA_OPTS; those of \
                     config.providers are resolved only in sasl.jaas.config"
                )
            })?;
        }
        Ok(Some((name, modules)))
    }

    fn expand(&self, mut text: &str) -> Option<String> {
        let mut expanded = String::new();
        while let Some((before, rest)) = text.split_once("${")
            && let Some((name, after)) = rest.split_once('}')
        {
            expanded += before;
            expanded += if name == "/" { name } else { self.system_properties.get(name)?.as_str() };
            text = after;
        }
        Some(expanded + text)
    }
}
