use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::path::Path;
use std::time::Duration;

use raftsman_client::{ClientOptions, Security};
use raftsman_config::{client_security, resolve_placeholders};

use super::properties::{Properties, read_values};
use crate::failure::Failure;
use crate::saved_credentials::{CREDENTIALS_FILE, CredentialsFile};

/// How often a tool refreshes its metadata to find new partitions and topics. Kafka's default of five minutes is too
/// long for interactive use.
const METADATA_MAX_AGE: Duration = Duration::from_secs(5);

/// The prefixes of keys that often appear in shared properties files, but that no tool reads. Their placeholders may
/// refer to secrets that are not on this machine.
const UNREAD_SECRETS: [&str; 3] = ["basic.auth.", "schema.registry.", "confluent."];

const PROTOCOL: &str = "security.protocol";

/// A client's properties, from `--command-config` files and `--command-property` flags (and their
/// older spellings).
#[derive(Debug, Clone, Default)]
pub struct ClientProperties {
    values: Properties,
}

impl Deref for ClientProperties {
    type Target = Properties;

    fn deref(&self) -> &Properties {
        &self.values
    }
}

impl DerefMut for ClientProperties {
    fn deref_mut(&mut self) -> &mut Properties {
        &mut self.values
    }
}

impl ClientProperties {
    /// Reads the properties file, if one is given. `flags` override the file's values.
    ///
    /// # Errors
    /// The file cannot be read, or its security settings cannot be used.
    pub fn read(file: Option<&Path>, flags: &[(String, String)]) -> Result<ClientProperties, Failure> {
        let mut properties = ClientProperties::of(read_values(file, flags)?)?;
        properties.hide_stray_lines(flags);
        properties.security()?;
        Ok(properties)
    }

    /// Resolves the placeholders in `values`.
    pub fn of(values: BTreeMap<String, String>) -> Result<ClientProperties, Failure> {
        // The protocol itself may be a placeholder.
        let is_plaintext =
            values.get(PROTOCOL).is_none_or(|name| name.trim().to_ascii_uppercase().ends_with("PLAINTEXT"));
        let is_unread = |(key, _): &(String, String)| {
            UNREAD_SECRETS.iter().any(|start| key.starts_with(start)) || (is_plaintext && key.starts_with("ssl."))
        };
        let (unread, mut values): (BTreeMap<_, _>, _) = values.into_iter().partition(is_unread);
        let redaction = resolve_placeholders(&mut values).map_err(Failure::Usage)?;
        values.extend(unread);
        let mut properties = ClientProperties { values: Properties::new(values) };
        properties.values.redaction = redaction;
        Ok(properties)
    }

    /// How the client encrypts and authenticates, if it has to.
    pub fn security(&self) -> Result<Security, Failure> {
        let protocol = self.get(PROTOCOL).unwrap_or_default().to_ascii_uppercase();
        let is_oauth = || self.get("sasl.mechanism").is_some_and(|name| name.eq_ignore_ascii_case("OAUTHBEARER"));
        let saved = protocol
            .strip_prefix("SASL_")
            .filter(|_| is_oauth())
            .and_then(|rest| Some((rest, self.get(CREDENTIALS_FILE)?)));
        // Nodes also use `client_security`, and must never read a user's saved tokens. With saved tokens, that function
        // therefore configures only TLS, and the credentials are added below.
        let property = |key: &str| match saved {
            Some((transport, _)) if key == PROTOCOL => Some(transport.to_owned()),
            _ => self.get(key).map(str::to_owned),
        };
        let security = client_security("the client", &property, &self.redaction).map_err(Failure::Usage)?;
        let Some((_, file)) = saved else { return Ok(security) };
        Ok(Security::new(security.tls().cloned(), Some(CredentialsFile(file.into()).credentials())))
    }

    /// The options every client has.
    ///
    /// # Errors
    /// A timeout is not an integer.
    pub fn client_options(&self, client_id: &str) -> Result<ClientOptions, Failure> {
        // Marked as used: the flag overrides it, as in Kafka's tools, and most files have it.
        self.get("bootstrap.servers");
        let defaults = ClientOptions::default();
        let retry_backoff = self.millis("retry.backoff.ms")?.unwrap_or(defaults.retry_backoff);
        let max_retry_backoff = self.millis("retry.backoff.max.ms")?;
        Ok(ClientOptions {
            client_id: self.get("client.id").unwrap_or(client_id).to_owned(),
            security: self.security()?,
            connect_timeout: self.millis("socket.connection.setup.timeout.ms")?.unwrap_or(defaults.connect_timeout),
            request_timeout: self.millis("request.timeout.ms")?.unwrap_or(defaults.request_timeout),
            api_timeout: self.millis("default.api.timeout.ms")?.unwrap_or(defaults.api_timeout),
            retry_backoff,
            max_retry_backoff: max_retry_backoff.unwrap_or(defaults.max_retry_backoff.max(retry_backoff)),
            metadata_max_age: self.millis("metadata.max.age.ms")?.unwrap_or(METADATA_MAX_AGE),
            checks_node: ClientOptions::node_check_from(|key| self.get(key)).map_err(Failure::Usage)?,
            on_long_wait: Some(super::bootstrap::report_wait),
            ..defaults
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_stand_over_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("client.properties");
        // As an editor on Windows saves it, with a byte-order mark.
        std::fs::write(&path, "\u{feff}client.id=file\r\nrequest.timeout.ms=5").unwrap();
        let flags = [("client.id".to_owned(), "flag".to_owned())];
        let options = ClientProperties::read(Some(&path), &flags).unwrap().client_options("x").unwrap();
        assert_eq!((options.client_id.as_str(), options.request_timeout.as_millis()), ("flag", 5));
    }

    #[test]
    fn a_password_on_its_own_line_is_not_named_as_unused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "hunter2\nc2VjcmV0==\ncorrect horse\nmy.secret\nA.b=c\nlinger.ms=5\nacks=1").unwrap();
        let properties = ClientProperties::read(Some(file.path()), &[("typed".to_owned(), String::new())]).unwrap();
        let hidden = "5 lines of the file that may be secret; each line needs KEY=VALUE";
        assert_eq!(properties.unused(), ["acks", "linger.ms", "typed", hidden]);
    }

    #[test]
    fn either_property_turns_the_node_check_off() {
        for (key, value, expected) in [
            ("client.id", "x", Some(true)),
            ("metadata.cluster.check.enable", "FALSE", Some(false)),
            ("metadata.recovery.strategy", "none", Some(false)),
            ("metadata.recovery.strategy", "rebootstrap", Some(true)),
            ("metadata.recovery.strategy", "off", None),
        ] {
            let properties = ClientProperties::read(None, &[(key.to_owned(), value.to_owned())]).unwrap();
            assert_eq!(properties.client_options("x").ok().map(|it| it.checks_node), expected, "{key}={value}");
        }
    }

    #[test]
    fn what_cannot_be_done_is_said() {
        let secure = [("security.protocol".to_owned(), "TLS".to_owned())];
        assert!(ClientProperties::read(None, &secure).unwrap_err().to_string().contains("PLAINTEXT"));
        let auth = [("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanism", "PLAIN")]
            .map(|(k, v)| (k.to_owned(), v.to_owned()));
        assert!(ClientProperties::read(None, &auth).unwrap_err().to_string().contains("sasl.jaas.config"));
        let store = [("security.protocol", "ssl"), ("ssl.truststore.location", "no-such.jks")]
            .map(|(k, v)| (k.to_owned(), v.to_owned()));
        assert!(ClientProperties::read(None, &store).unwrap_err().to_string().contains("no-such.jks"));
        let bad = [("request.timeout.ms".to_owned(), "soon".to_owned())];
        assert!(ClientProperties::read(None, &bad).unwrap().client_options("x").is_err());
        assert!(ClientProperties::read(Some(Path::new("no-such.properties")), &[]).is_err());
    }

    #[test]
    fn only_the_properties_of_the_mechanism_count_as_used() {
        let values = Properties::of(&[
            (PROTOCOL, "SASL_PLAINTEXT"),
            ("sasl.mechanism", "scram-sha-512"),
            ("sasl.jaas.config", "ScramLoginModule required username=\"al ice\" password = \"a\\\"b;\";"),
            ("sasl.oauthbearer.scope", "kafka"),
        ]);
        let properties = ClientProperties { values };
        assert_eq!(properties.security().unwrap().auth().unwrap().user_name().as_deref(), Some("al ice"));
        assert_eq!(properties.unused(), ["sasl.oauthbearer.scope"]);
    }
}
