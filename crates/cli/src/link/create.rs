use std::collections::BTreeMap;
use std::path::Path;

use raftsman_client::link_status::is_writable;
use raftsman_client::{Client, TlsSettings};
use raftsman_config::JavaOptions;
use raftsman_metadata::LinkAction;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkProperty};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;
use raftsman_tools::failure::Failure;
use raftsman_tools::kafka::ClientProperties;
use raftsman_tools::output::say;

use super::arguments::Create;
use super::describe::{DRY_RUN, print_changes};

pub async fn run(client: &Client, arguments: &Create) -> Result<(), Failure> {
    let name = &arguments.target.name;
    let properties = source_properties(arguments.source_config.as_deref())?.into_iter();
    let request = AlterLinkRequest {
        bootstrap_servers: arguments.from.clone().into(),
        properties: properties.map(|(key, value)| LinkProperty { key: key.into(), value: value.into() }).collect(),
        topic_pattern: arguments.topics.clone().unwrap_or_default().into(),
        group_pattern: arguments.groups.clone().unwrap_or_default().into(),
        skips_schemas: arguments.no_schemas,
        copies_acls: arguments.acls,
        copies_quotas: arguments.quotas,
        bytes_per_second: arguments.throttle.unwrap_or(0),
        ..arguments.target.request(LinkAction::Create)
    };
    let existing = client.describe_links(Some(name)).await?.pop();
    let response = client.alter_link(&request).await?;
    print_changes(&response);
    if response.topics.iter().all(|topic| topic.name == SCHEMAS_TOPIC) {
        say!(
            "Note: there is no topic to mirror yet. --topics must match whole names, as in 'orders|billing-.*'. \
             The source hides topics on which the link's user has no permission."
        );
    }
    match (response.is_changed, request.validate_only) {
        (false, _) => say!("Link {name} already exists with these options."),
        (true, true) => say!("Link {name} would mirror {}. {DRY_RUN}", arguments.from),
        (true, false) if existing.is_some() => say!("Link {name} has the new options."),
        (true, false) => say!("Link {name} mirrors {}. `raftsman link describe` shows its lag.", arguments.from),
    }
    if let Some(link) = existing.filter(|link| link.state == "paused" || is_writable(&link.state)) {
        let remedy = if link.state == "paused" { "resume it" } else { "delete it and create it again" };
        say!("Note: link {name} is {}. To mirror new topics, {remedy}.", link.state);
    }
    Ok(())
}

/// Reads the client settings for the source, with placeholders and stores resolved on this machine.
fn source_properties(file: Option<&Path>) -> Result<BTreeMap<String, String>, Failure> {
    let properties = ClientProperties::read(file, &[])?;
    properties.get("client.id");
    properties.millis("request.timeout.ms")?;
    properties.millis("socket.connection.setup.timeout.ms")?;
    let mut used = properties.used();
    if properties.get("security.protocol").is_some_and(|name| name.to_ascii_uppercase().ends_with("SSL")) {
        let java = JavaOptions::of_process();
        TlsSettings::read(|key| properties.get(key).or_else(|| java.get(key)).map(str::to_owned))
            .and_then(|settings| settings.inline_stores(&mut used))
            .map_err(|error| Failure::Usage(error.to_string()))?;
    }
    // Most client files have this key, and --from overrides it.
    properties.get("bootstrap.servers");
    properties.warn_of_unused("the link");
    Ok(used)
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
            let sent = Vec::from_iter(source_properties(Some(file.path())).unwrap());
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
}
