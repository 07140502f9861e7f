//! Reads `--source-config`. Any part of the file can be a secret.

use std::collections::BTreeMap;
use std::path::Path;

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ClientProperties, Properties};
use raftsman_cli_support::output::complain;
use raftsman_client::{Redaction, TlsSettings};
use raftsman_config::{JavaOptions, read_properties_text};
use raftsman_metadata::SourceProperties;
use raftsman_settings::syntax::{Placeholder, properties};

/// The client settings for the source. If the file declares config providers, its placeholders are
/// resolved on this machine. Otherwise they are references that the brokers resolve.
pub(super) fn source_properties(file: Option<&Path>) -> Result<(BTreeMap<String, String>, Redaction), Failure> {
    let Some(path) = file else { return Ok(Default::default()) };
    let text = read_properties_text(path).map_err(Failure::system(format!("cannot read {}", path.display())))?;
    let (values, unnamed) = parse(&text).map_err(|why| Failure::Usage(format!("{}: {why}", path.display())))?;
    let protocol = values.iter().rfind(|(key, _)| key == "security.protocol").map(|(_, it)| it.to_ascii_uppercase());
    // Shared files have settings for other protocols, whose references need not resolve.
    let uses = |word: &str| protocol.as_ref().is_some_and(|protocol| protocol.contains(word));
    let is_security =
        |key: &str| (uses("SSL") && key.starts_with("ssl.")) || (uses("SASL") && key.starts_with("sasl."));
    let is_local = values.iter().any(|(key, _)| key == "config.providers");
    let references =
        values.iter().filter(|(key, value)| !is_local && is_security(key) && Placeholder::find(value).is_some());
    let references: Vec<&str> = references.map(|(key, _)| key.as_str()).collect();
    let properties = if references.is_empty() {
        Properties::clone(&*ClientProperties::read(None, &values)?)
    } else {
        // Only the brokers can tell which of these apply.
        let properties = Properties::new(values.iter().cloned().collect());
        values.iter().filter(|(key, _)| is_security(key)).for_each(|(key, _)| _ = properties.get(key));
        properties
    };
    properties.get("client.id");
    properties.millis("request.timeout.ms")?;
    properties.millis("socket.connection.setup.timeout.ms")?;
    raftsman_client::ClientOptions::node_check_from(|key| properties.get(key)).map_err(Failure::Usage)?;
    let has_tls = properties.get("security.protocol").is_some_and(|name| name.to_ascii_uppercase().ends_with("SSL"));
    let mut used = properties.used();
    if has_tls && !references.iter().any(|key| key.starts_with("ssl.")) {
        let java = JavaOptions::of_process();
        TlsSettings::read(|key| properties.get(key).or_else(|| java.get(key)).map(str::to_owned))
            .and_then(|settings| settings.inline_stores(&mut used))
            .map_err(|error| Failure::Usage(properties.redaction.apply(&error.to_string())))?;
    }
    used.extend((!references.is_empty()).then(|| (SourceProperties::REFERENCES.to_owned(), "true".to_owned())));
    // Most client files have this key, and --from overrides it.
    properties.get("bootstrap.servers");
    let has_key = |unused: &str, key: &str| unused.split(" (did you mean").next() == Some(key);
    let shown = |unused: String| match unnamed.iter().find(|(key, _)| has_key(&unused, key)) {
        Some((_, line)) => format!("line {line}"),
        None => unused,
    };
    let unused = Vec::from_iter(properties.unused().into_iter().map(shown));
    if !unused.is_empty() {
        complain!("WARN without effect on the link: {}", unused.join(", "));
    }
    Ok((used, properties.redaction.clone()))
}

type Parsed = (Vec<(String, String)>, Vec<(String, usize)>);

/// The properties, and the keys that must not be printed, with their lines. Java's syntax takes any
/// line for a property, including a password or a part of a private key that has lost its context.
fn parse(text: &str) -> Result<Parsed, String> {
    let parsed = properties::parse(text).map_err(|error| format!("line {} has an invalid \\u escape", error.line))?;
    let text = text.replace("\r\n", "\n");
    let lines: Vec<&str> = text.split(['\n', '\r']).collect();
    let is_named = |it: &&properties::Property| {
        let start = lines.get(it.line - 1).and_then(|line| line.split_once('=')).map(|(start, _)| start.trim());
        let is_name =
            it.key.contains('.') && it.key.bytes().all(|c| matches!(c, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'));
        is_name && start == Some(&it.key)
    };
    let unnamed = parsed.iter().filter(|it| !is_named(it)).map(|it| (it.key.clone(), it.line)).collect();
    Ok((parsed.into_iter().map(|it| (it.key, it.value)).collect(), unnamed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brokers_get_the_contents_of_stores_and_no_unrelated_secrets() {
        let stores = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tls/tests/stores").display().to_string();
        for keystore in ["keytool.jks", "openssl.p12", "pkcs1.pem", "sec1.pem"] {
            let text = format!(
                "security.protocol=ssl \r\nbasic.auth.user.info=a:b\nssl.truststore.location={stores}/trust.jks\n\
                 ssl.keystore.location={stores}/{keystore}\nssl.keystore.password=store-secret\nssl.key.password=key-secret"
            );
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&file, text).unwrap();
            let sent = Vec::from_iter(source_properties(Some(file.path())).unwrap().0);
            let keys: Vec<&str> = sent.iter().map(|(key, _)| key.as_str()).collect();
            assert_eq!(
                keys,
                [
                    "security.protocol",
                    "ssl.keystore.certificate.chain",
                    "ssl.keystore.key",
                    "ssl.truststore.certificates"
                ]
            );
            ClientProperties::read(None, &sent).expect(keystore);
        }
    }

    #[test]
    fn only_lines_that_look_like_settings_may_be_named() {
        let text = "linger.ms = 5\r\nhunter2\nmy.secret phrase\nc2VjcmV0==\n# comment\ntop.secret:a=b\rclient.rack=a";
        assert_eq!(Vec::from_iter(parse(text).unwrap().1.iter().map(|(_, line)| *line)), [2, 3, 4, 6]);
        assert!(!parse("a\\usecret").unwrap_err().contains("secr"));
    }
}
