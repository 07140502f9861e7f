//! Warns of an upgrade that is not finalized. That never fails the check, because a rolling upgrade waits for it.

use raftsman_client::Client;
use raftsman_conditions::Condition;
use raftsman_conditions::table::METADATA_LEVEL;
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use tokio::time::{Instant, timeout_at};

/// What each metadata level turns on, from level 1.
const FEATURES: [&str; 7] = [
    "ACLs, SCRAM users, delegation tokens, quotas",
    "tiered storage, backups, undelete",
    "cluster links",
    "demotion of slow brokers, reliable detection of restored disks and metadata, exclusions and rewinds of links",
    "maintenance, demotion for other causes than slowness, checks of the connections between brokers, stored limits \
     of stopped nodes",
    "groups from an identity provider",
    "min.insync.replicas from the nodes' settings, and its default of 2, committed offsets after a topic is \
     undeleted or recreated, retention of restored records",
];

pub async fn ask(server: &Client, deadline: Instant, connection_flags: &str) -> Option<Condition> {
    let reason = match timeout_at(deadline, server.describe_features()).await {
        Ok(Ok(it)) => return warning(it.features.get(RAFTSMAN_METADATA_VERSION)?.finalized, connection_flags),
        Ok(Err(error)) => error.to_string(),
        Err(_) => "the server did not respond in time".to_owned(),
    };
    Some(Condition::new(&METADATA_LEVEL, format!("cannot tell whether the metadata level is finalized: {reason}")))
}

fn warning(level: i16, connection_flags: &str) -> Option<Condition> {
    let off = FEATURES.get(usize::try_from(level).unwrap_or(0)..).filter(|off| !off.is_empty())?.join(", ");
    let latest = FEATURES.len();
    let message = format!(
        "metadata level {latest} is not finalized. At level {level}, these features are off: {off}. Once all \
         nodes are upgraded and you need no rollback, run: raftsman kafka-features {connection_flags} upgrade \
         --feature {RAFTSMAN_METADATA_VERSION}={latest}"
    );
    Some(Condition::new(&METADATA_LEVEL, message))
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::features::{SUPPORTED, levels};

    use super::*;
    use crate::Report;
    use crate::tests::{STRICT, cluster, topics};

    #[test]
    fn every_level_below_the_latest_is_only_a_warning_even_in_a_strict_check() {
        let (cluster, latest) = (cluster(false, Some(1)), *levels(SUPPORTED, RAFTSMAN_METADATA_VERSION).end());
        for level in 0..=latest + 1 {
            let mut report = Report { strictness: STRICT, ..Report::of(&cluster, &topics(Some(1), &[1, 2])) };
            report.conditions.extend(warning(level, "--bootstrap-server h:9092"));
            let text = report.lines(&cluster).join("\n");
            let remedy = format!("h:9092 upgrade --feature raftsman.metadata.version={latest}\n");
            assert_eq!((text.contains(&remedy), report.findings().len() == 1), (level < latest, level < latest));
            assert_eq!(text.contains("demotion of slow brokers"), level < 4);
            assert!(text.ends_with("\nOK"));
        }
    }
}
