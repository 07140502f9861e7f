use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::say;
use raftsman_client::{Client, ConfigChange, ConfigResource, ResourceKind};
use raftsman_settings::{ConfigKey, TopicConfig};

use super::entity::{Entity, EntityType};
use super::quotas;
use super::scram;

/// Changes the settings of one entity.
pub async fn alter(client: &Client, entities: &[Entity], changes: &[ConfigChange]) -> Result<(), Failure> {
    if scram::is_meant(entities, changes) {
        return scram::alter(client, entities, changes).await;
    }
    let Some(Entity { entity_type, name }) = entities.first() else { return Ok(()) };
    let name = name.clone().unwrap_or_default();
    if let Some(kind) = entity_type.resource() {
        let resource = ConfigResource { kind, name: name.clone() };
        if *entity_type == EntityType::BrokerLoggers {
            check_loggers(client, &resource, changes).await?;
        }
        if kind == ResourceKind::Broker {
            check_spelling(changes)?;
        }
        client.alter_configs(&resource, changes).await?;
    } else {
        quotas::alter(client, entities, changes).await?;
    }
    match name.is_empty() {
        true => say!("Completed updating default config for {} in the cluster.", entity_type.name()),
        false => say!("Completed updating config for {} {name}.", entity_type.singular()),
    }
    Ok(())
}

/// Brokers store unknown settings, because Kafka's plugins can have their own. Deleting one is always allowed.
fn check_spelling(changes: &[ConfigChange]) -> Result<(), Failure> {
    for change in changes {
        let ConfigChange::Set(name, _) = change else { continue };
        let similar = ConfigKey::similar_to(&name.to_ascii_lowercase());
        let why = match similar {
            Some(known) if known == name => continue,
            Some(known) => format!("did you mean {known}?"),
            None if TopicConfig::KEYS.iter().any(|key| key.name == name) => "it is a setting of topics".to_owned(),
            None => continue,
        };
        return Err(Failure::Message(format!("{name} is no broker setting; {why}")));
    }
    Ok(())
}

async fn check_loggers(client: &Client, resource: &ConfigResource, changes: &[ConfigChange]) -> Result<(), Failure> {
    let known = client.describe_configs(resource).await?;
    let names = changes.iter().map(|change| match change {
        ConfigChange::Set(name, _) | ConfigChange::Delete(name) => name.as_str(),
    });
    let unknown: Vec<&str> = names.filter(|name| !known.iter().any(|entry| entry.name == *name)).collect();
    match unknown.is_empty() {
        true => Ok(()),
        false => Err(Failure::Usage(format!("Invalid broker logger(s): {}", unknown.join(",")))),
    }
}
