use clap::Args;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;

/// `raftsman balance`.
#[derive(Debug, Clone, Default, Args)]
pub struct BalanceArguments {
    /// Where the cluster is.
    #[command(flatten)]
    pub target: ClusterArguments,
    /// Move the replicas. Without this flag the command only shows what it would move, and why.
    #[arg(long)]
    execute: bool,
    /// Comma-separated brokers to drain for decommissioning. They stay cordoned, and receive no
    /// replicas, until cordoned.log.dirs is removed from their settings.
    #[arg(long, value_name = "IDS", value_delimiter = ',', value_parser = broker_id)]
    pub drain: Vec<i32>,
    /// Instead of rebalancing, add replicas to partitions that have fewer than this number. Never
    /// removes replicas.
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["drain", "cancel"])]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    pub min_replication_factor: Option<u16>,
    /// With --min-replication-factor: comma-separated topics. Defaults to all, including internal topics.
    #[arg(long, value_name = "TOPICS", value_delimiter = ',', requires = "min_replication_factor")]
    pub only_topics: Vec<String>,
    /// With --execute: replication throttle per broker in bytes per second, such as 50000000 or
    /// 50MB.
    #[arg(long, value_name = "BYTES", value_parser = crate::units::rate)]
    pub throttle: Option<i64>,
    /// Maximum disk usage per broker, in percent. Defaults to the cluster's
    /// balancer.max.disk.usage.percent, or 95.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    pub max_disk_usage: Option<u64>,
    /// Print the moves as a file for kafka-reassign-partitions.
    #[arg(long)]
    json: bool,
    /// Cancel all ongoing reassignments, including those of other tools, and undo the throttles of
    /// `balance`. If it has none, remove all throttles of individual replicas.
    #[arg(long)]
    cancel: bool,
}

/// What is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Show,
    Execute,
    WriteJson,
    Cancel,
}

impl BalanceArguments {
    /// # Errors
    /// Flags that do not go together.
    pub fn action(&self) -> Result<Action, Failure> {
        let action = match (self.execute, self.json, self.cancel) {
            (false, false, false) => Action::Show,
            (true, false, false) => Action::Execute,
            (false, true, false) => Action::WriteJson,
            (false, false, true) if self.drain.is_empty() => Action::Cancel,
            _ => {
                let words = "--execute, --json and --cancel are mutually exclusive, as are --cancel and --drain";
                return Err(Failure::Usage(words.to_owned()));
            }
        };
        if self.throttle.is_some() && action != Action::Execute {
            return Err(Failure::Usage("--throttle limits what --execute moves: add --execute".to_owned()));
        }
        Ok(action)
    }
}

fn broker_id(text: &str) -> Result<i32, String> {
    text.trim().parse().ok().filter(|id| *id >= 0).ok_or_else(|| "expected the ids of brokers, like 3,4".to_owned())
}

/// Reads `90` and `90%`.
fn percent(text: &str) -> Result<u64, String> {
    let number = text.trim().trim_end_matches('%').trim_end().parse().ok();
    number.filter(|percent| (1..=100).contains(percent)).ok_or_else(|| "expected 1 to 100 percent, like 90".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_action_at_a_time() {
        let none = BalanceArguments::default();
        assert_eq!(none.action().unwrap(), Action::Show);
        let execute = BalanceArguments { execute: true, throttle: Some(5), ..none.clone() };
        assert_eq!(execute.action().unwrap(), Action::Execute);
        for rejected in [
            BalanceArguments { json: true, ..execute },
            BalanceArguments { throttle: Some(5), ..none.clone() },
            BalanceArguments { cancel: true, drain: vec![3], ..none },
        ] {
            assert!(rejected.action().is_err(), "{rejected:?}");
        }
        assert_eq!(broker_id(" 3 "), Ok(3));
        assert!(broker_id("-1").is_err());
        assert_eq!([percent("90"), percent(" 100 % ")], [Ok(90), Ok(100)]);
        assert!(["0", "101", "0.9", "%"].iter().all(|text| percent(text).is_err()));
    }
}
