//! The system properties (`-Dname=value`) that Kafka's scripts would pass to the JVM.

use std::collections::BTreeMap;
use std::fmt;

use super::process::{Variables, process_environment};

/// Environment variables that are passed to the JVM as options. Later ones take precedence.
const VARIABLES: [&str; 10] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "EXTRA_ARGS",
    "_JAVA_OPTIONS",
];
/// Prefixes of ignored options that can restrict who connects, or that name a file with more options.
const RESTRICTING_PREFIXES: [&str; 6] = [
    "-Djava.security.properties",
    "-Djdk.tls.server.cipherSuites",
    "-Djdk.tls.server.SignatureSchemes",
    "-Djdk.tls.namedGroups",
    "-XX:VMOptionsFile",
    "@",
];
/// Compose files pass on quotes that a shell would remove.
const QUOTES: [char; 2] = ['"', '\''];

/// The JVM's options by name, such as `-Djavax.net.ssl.trustStore`.
#[derive(Clone, Default)]
pub struct JavaOptions(BTreeMap<String, String>);

impl JavaOptions {
    /// Whether this environment variable holds JVM options.
    pub fn are_in(variable: &str) -> bool {
        VARIABLES.contains(&variable)
    }

    pub fn of_process() -> JavaOptions {
        JavaOptions::read(&process_environment().collect())
    }

    pub(crate) fn read(variables: &Variables) -> JavaOptions {
        let mut options = BTreeMap::new();
        for text in VARIABLES.iter().filter_map(|name| variables.get(*name)) {
            let mut rest = text.trim_start();
            while !rest.is_empty() {
                let (name, after) =
                    rest.split_at(rest.find(|c: char| c == '=' || c.is_whitespace()).unwrap_or(rest.len()));
                let (value, after) = after.strip_prefix('=').map_or(("", after), split_value);
                options.insert(name.trim_matches(QUOTES).to_owned(), value.to_owned());
                rest = after.trim_start();
            }
        }
        JavaOptions(options)
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).filter(|_| name.starts_with("-D")).map(String::as_str)
    }

    /// The names of the ignored options that can restrict who connects to Kafka.
    pub fn ignored_restrictions(&self) -> impl Iterator<Item = &str> {
        self.0
            .keys()
            .map(String::as_str)
            .filter(|name| RESTRICTING_PREFIXES.iter().any(|prefix| name.starts_with(prefix)))
    }
}

/// Splits the text into its leading value, which may be quoted, and the rest.
fn split_value(text: &str) -> (&str, &str) {
    QUOTES.into_iter().find_map(|quote| text.strip_prefix(quote)?.split_once(quote)).unwrap_or_else(|| {
        let (value, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        (value.trim_matches(QUOTES), rest)
    })
}

impl fmt::Debug for JavaOptions {
    /// Omits the options, because they may contain passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JavaOptions").finish_non_exhaustive()
    }
}
