//! The JAAS file named in the JVM options, as in
//! `KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/jaas.conf`.

use std::path::Path;

use raftsman_settings::syntax::jaas::{self, LoginModule};

use super::java_options::JavaOptions;
use super::process::read_text;

const PROPERTY: &str = "-Djava.security.auth.login.config";

/// A JAAS file, which is read only when a login module is needed.
#[derive(Debug, Clone)]
pub(crate) struct JaasFile {
    pub path: String,
    /// The system properties (`-Dname=value`), which the file's values may refer to as `${name}`.
    options: JavaOptions,
}

impl JaasFile {
    pub(crate) fn named_in(options: &JavaOptions) -> Option<JaasFile> {
        // A second `=` tells Java to read no other file.
        let path = options.get(PROPERTY)?.trim_start_matches('=');
        let path = path.strip_prefix("file://").or_else(|| path.strip_prefix("file:")).unwrap_or(path);
        Some(JaasFile { path: path.to_owned(), options: options.clone() })
    }

    /// Returns the description and the login modules of the first section in `names` that the file contains.
    ///
    /// # Errors
    /// The file cannot be read or parsed. The message names the file.
    pub(crate) fn section(&self, names: &[&str]) -> Result<Option<(String, Vec<LoginModule>)>, String> {
        let path = &self.path;
        let text = read_text(Path::new(path));
        let text =
            text.map_err(|error| format!("cannot read the JAAS file {path}, which {PROPERTY} names: {error}"))?;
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
            expanded += if name == "/" { name } else { self.options.get(&format!("-D{name}"))? };
            text = after;
        }
        Some(expanded + text)
    }
}
