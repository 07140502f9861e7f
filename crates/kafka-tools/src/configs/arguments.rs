use std::path::PathBuf;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::ConnectionArguments;
use raftsman_client::ConfigChange;
use raftsman_config::read_properties_text;
use raftsman_settings::syntax::properties;
use raftsman_types::ScramMechanism;

use super::entity::{Entity, EntityType};

/// The flags of kafka-configs.sh.
#[derive(Debug, Clone, Default, Args)]
pub struct ConfigsArguments {
    /// Where the cluster is.
    #[command(flatten)]
    pub connection: ConnectionArguments,
    /// Show settings.
    #[arg(long)]
    pub describe: bool,
    /// Change settings.
    #[arg(long)]
    pub alter: bool,
    /// With --describe, include defaults and static broker settings.
    #[arg(long)]
    pub all: bool,
    /// topics, brokers, broker-loggers, groups, clients, users, ips or client-metrics; users and
    /// clients can be combined.
    #[arg(long, value_name = "TYPE")]
    pub entity_type: Vec<String>,
    /// Name of the entity, such as a topic. Use --entity-default for the default entity.
    #[arg(long, value_name = "NAME")]
    pub entity_name: Vec<String>,
    /// Settings: k1=v1,k2=[v2,v3]
    #[arg(long, value_name = "K=V,...")]
    pub add_config: Option<String>,
    /// A properties file with settings.
    #[arg(long, value_name = "FILE")]
    pub add_config_file: Option<PathBuf>,
    /// Settings to delete: k1,k2; may be repeated.
    #[arg(long, value_name = "K,...", value_delimiter = ',')]
    pub delete_config: Vec<String>,
    /// A topic; short for --entity-type topics --entity-name.
    #[arg(long, value_name = "TOPIC")]
    pub topic: Option<String>,
    /// A broker.
    #[arg(long, value_name = "ID")]
    pub broker: Option<String>,
    /// The loggers of a broker.
    #[arg(long, value_name = "ID")]
    pub broker_logger: Option<String>,
    /// A group.
    #[arg(long, value_name = "GROUP")]
    pub group: Option<String>,
    /// A client by its client.id.
    #[arg(long, value_name = "CLIENT")]
    pub client: Option<String>,
    /// A user.
    #[arg(long, value_name = "USER")]
    pub user: Option<String>,
    /// An IP address.
    #[arg(long, value_name = "IP")]
    pub ip: Option<String>,
    /// A client metrics subscription.
    #[arg(long, value_name = "NAME")]
    pub client_metrics: Option<String>,
    /// The cluster-wide broker defaults.
    #[arg(long)]
    pub broker_defaults: bool,
    /// The defaults for all clients.
    #[arg(long)]
    pub client_defaults: bool,
    /// The defaults for all users.
    #[arg(long)]
    pub user_defaults: bool,
    /// The defaults for all IP addresses.
    #[arg(long)]
    pub ip_defaults: bool,
    /// Ignored; accepted for compatibility with Kafka.
    #[arg(long, hide = true)]
    pub force: bool,
}

impl ConfigsArguments {
    /// What to describe or change, after Kafka's checks of what goes together.
    ///
    /// # Errors
    /// Says which flags do not.
    pub fn entities(&self) -> Result<Vec<Entity>, Failure> {
        let reject = |words: String| Err(Failure::Usage(words));
        if self.describe == self.alter {
            return reject("Command must include exactly one action: --describe, --alter".to_owned());
        }
        self.connection.servers()?;
        let entities = self.named_entities()?;
        let types: Vec<EntityType> = entities.iter().map(|entity| entity.entity_type).collect();
        let names = || types.iter().map(|one| one.name()).collect::<Vec<_>>().join(",");
        match types.as_slice() {
            [] => return reject("At least one entity type must be specified".to_owned()),
            [_] | [EntityType::Users, EntityType::Clients] | [EntityType::Clients, EntityType::Users] => {}
            [one, other, ..] if one == other => {
                return reject(format!("Duplicate entity type(s) specified: {}", one.name()));
            }
            _ => return reject("Only 'users' and 'clients' entity types may be specified together".to_owned()),
        }
        for entity in &entities {
            let is_broker = matches!(entity.entity_type, EntityType::Brokers | EntityType::BrokerLoggers);
            match entity.name.as_deref() {
                None | Some("") if self.alter && !entity.entity_type.has_default() => {
                    return reject(format!("An entity name must be specified with --alter of {}", names()));
                }
                None if self.alter => {
                    let words = "An entity-name or default entity must be specified with --alter of users, clients, \
                                 brokers or ips";
                    return reject(words.to_owned());
                }
                Some("") if !entity.entity_type.has_default() => {
                    return reject(format!("--entity-default must not be specified with --describe of {}", names()));
                }
                None if entity.entity_type == EntityType::BrokerLoggers => {
                    return reject(format!("An entity name must be specified with --describe of {}", names()));
                }
                Some(name) if is_broker && !name.is_empty() && name.parse::<i32>().is_err() => {
                    let kind = entity.entity_type.name();
                    return reject(format!(
                        "The entity name for {kind} must be a valid integer broker id, but it is: {name}"
                    ));
                }
                _ => {}
            }
        }
        Ok(entities)
    }

    fn named_entities(&self) -> Result<Vec<Entity>, Failure> {
        let named = [
            (EntityType::Topics, &self.topic),
            (EntityType::Clients, &self.client),
            (EntityType::Users, &self.user),
            (EntityType::Brokers, &self.broker),
            (EntityType::BrokerLoggers, &self.broker_logger),
            (EntityType::Ips, &self.ip),
            (EntityType::ClientMetrics, &self.client_metrics),
            (EntityType::Groups, &self.group),
        ];
        let defaults = [
            (EntityType::Clients, self.client_defaults),
            (EntityType::Users, self.user_defaults),
            (EntityType::Brokers, self.broker_defaults),
            (EntityType::Ips, self.ip_defaults),
        ];
        let named = named.into_iter().filter_map(|(entity_type, name)| Some((entity_type, name.clone()?)));
        let defaults =
            defaults.into_iter().filter(|(_, is_set)| *is_set).map(|(entity_type, _)| (entity_type, String::new()));
        let short: Vec<Entity> =
            named.chain(defaults).map(|(entity_type, name)| Entity { entity_type, name: Some(name) }).collect();
        if self.entity_type.is_empty() && self.entity_name.is_empty() {
            return Ok(short);
        }
        if !short.is_empty() {
            let words = "--entity-{type,name,default} should not be used in conjunction with specific entity flags";
            return Err(Failure::Usage(words.to_owned()));
        }
        if self.entity_name.len() > self.entity_type.len() {
            return Err(Failure::Usage("More entity names specified than entity types".to_owned()));
        }
        let known = EntityType::ALL.map(EntityType::name).join(", ");
        let unknown =
            |name: &str| Failure::Usage(format!("Invalid entity type {name}, the entity type must be one of {known}"));
        let entity = |(i, name): (usize, &String)| {
            let entity_type = EntityType::named(name).ok_or_else(|| unknown(name))?;
            Ok(Entity { entity_type, name: self.entity_name.get(i).cloned() })
        };
        self.entity_type.iter().enumerate().map(entity).collect()
    }

    /// The changes that `--alter` makes.
    ///
    /// # Errors
    /// There are none, or one is malformed.
    pub fn changes(&self, entities: &[Entity]) -> Result<Vec<ConfigChange>, Failure> {
        let reject = |words: &str| Err(Failure::Usage(words.to_owned()));
        let mut added = match (&self.add_config, &self.add_config_file) {
            (Some(_), Some(_)) => return reject("Only one of --add-config or --add-config-file must be specified"),
            (Some(text), None) => parse_settings(text)?,
            (None, Some(path)) => {
                let shown = path.display();
                let text = read_properties_text(path).map_err(Failure::system(format!("cannot read {shown}")))?;
                let read = properties::parse(&text).map_err(|error| Failure::Usage(format!("{shown}: {error}")))?;
                read.into_iter().map(|property| (property.key, property.value)).collect()
            }
            (None, None) => Vec::new(),
        };
        if added.is_empty() && self.delete_config.is_empty() {
            return reject(
                "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter",
            );
        }
        if entities.iter().any(|entity| entity.entity_type == EntityType::BrokerLoggers) {
            added.iter_mut().for_each(|(_, level)| *level = level.to_ascii_uppercase());
        }
        let set = added.into_iter().map(|(name, value)| ConfigChange::Set(name, value));
        let deleted = self.delete_config.iter().map(|name| name.trim()).filter(|name| !name.is_empty());
        Ok(set.chain(deleted.map(|name| ConfigChange::Delete(name.to_owned()))).collect())
    }
}

/// Reads `k1=v1,k2=[v2,v3]`: commas in brackets belong to a value.
fn parse_settings(text: &str) -> Result<Vec<(String, String)>, Failure> {
    let mut depth = 0_i32;
    let pairs = text.split(|c| {
        depth += i32::from(c == '[') - i32::from(c == ']');
        c == ',' && depth <= 0
    });
    let pair = |pair: &str| {
        let (key, value) = pair.split_once('=').filter(|(key, _)| !key.trim().is_empty()).ok_or_else(|| {
            Failure::Usage(format!(
                "Invalid entity config {pair:?}: all configs to be added must be in the format \"key=val\" or \
                 \"key=[val1,val2]\" to group values which contain commas."
            ))
        })?;
        let (key, value) = (key.trim().to_owned(), value.trim());
        // Brackets in a password are part of it.
        if ScramMechanism::from_name(&key).is_some() {
            return Ok((key, value.to_owned()));
        }
        Ok((key, value.replace(['[', ']'], "")))
    };
    pairs.map(str::trim).filter(|pair| !pair.is_empty()).map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> ConfigsArguments {
        let words = "--bootstrap-server h:1".split(' ').chain(line.split_whitespace());
        // The program rewrites this flag before parsing.
        let words = words.map(|word| if word == "--entity-default" { "--entity-name=" } else { word });
        raftsman_cli_support::parse(words)
    }

    #[test]
    fn entities_in_all_spellings() {
        for (line, expected) in [
            ("--entity-type topics --entity-name t", "Topics t"),
            ("--topic t", "Topics t"),
            ("--entity-type Topic --entity-name t", "Topics t"),
            ("--entity-type brokers", "Brokers -"),
            ("--entity-type brokers --entity-default", "Brokers "),
            ("--broker-defaults", "Brokers "),
            ("--entity-type users --entity-default --entity-type clients --entity-name c", "Users ,Clients c"),
            ("--entity-type users --entity-name u --entity-type clients --entity-default", "Users u,Clients "),
        ] {
            let entities = parse(&format!("--describe {line}")).entities().unwrap();
            let shown: Vec<String> = entities
                .iter()
                .map(|entity| format!("{:?} {}", entity.entity_type, entity.name.as_deref().unwrap_or("-")))
                .collect();
            assert_eq!(shown.join(","), expected, "{line}");
        }
    }

    #[test]
    fn settings_with_commas_and_blanks() {
        let changes = |line: &str| {
            let arguments = parse(&format!("--alter --topic t {line}"));
            arguments.changes(&arguments.entities().unwrap()).map_err(|error| error.to_string())
        };
        let set = |key: &str, value: &str| ConfigChange::Set(key.to_owned(), value.to_owned());
        assert_eq!(
            changes("--add-config cleanup.policy=[compact,delete],retention.ms=5 --delete-config a,b"),
            Ok(vec![
                set("cleanup.policy", "compact,delete"),
                set("retention.ms", "5"),
                ConfigChange::Delete("a".to_owned()),
                ConfigChange::Delete("b".to_owned())
            ])
        );
        assert_eq!(changes("--add-config a="), Ok(vec![set("a", "")]));
        assert!(changes("--add-config a").unwrap_err().contains("key=val"));
        assert!(changes("").unwrap_err().contains("--delete-config"));
    }

    #[test]
    fn what_does_not_go_together() {
        for (line, word) in [
            ("", "exactly one action"),
            ("--describe --alter --topic t", "exactly one action"),
            ("--describe", "At least one entity type"),
            ("--describe --entity-type nope", "must be one of topics, clients"),
            ("--alter --entity-type topics", "An entity name must be specified with --alter of topics"),
            ("--describe --entity-type broker-loggers", "An entity name"),
            ("--describe --entity-type topics --entity-default", "--entity-default must not"),
            ("--describe --broker x", "valid integer broker id, but it is: x"),
            ("--describe --topic t --entity-type topics", "conjunction"),
            ("--describe --topic t --broker 1", "Only 'users' and 'clients'"),
        ] {
            let error = parse(line).entities().unwrap_err().to_string();
            assert!(error.contains(word), "{line}: {error}");
        }
    }
}
