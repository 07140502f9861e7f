//! Words that belong to no flag, as in `kafka-topics --list all`. Most of Kafka's tools ignore them, and tutorials rely
//! on that.

use clap::{Arg, ArgAction, ArgMatches, Command};
use raftsman_tools::failure::Failure;

const ID: &str = "extra-words";

/// The tools whose parser in Kafka (JOpt Simple) ignores such words.
const TOOLS: [&str; 20] = [
    "dump-log",
    "kafka-acls",
    "kafka-broker-api-versions",
    "kafka-client-metrics",
    "kafka-configs",
    "kafka-console-consumer",
    "kafka-console-producer",
    "kafka-console-share-consumer",
    "kafka-consumer-groups",
    "kafka-consumer-perf-test",
    "kafka-delegation-tokens",
    "kafka-delete-records",
    "kafka-get-offsets",
    "kafka-leader-election",
    "kafka-log-dirs",
    "kafka-reassign-partitions",
    "kafka-share-groups",
    "kafka-streams-application-reset",
    "kafka-streams-groups",
    "kafka-topics",
];

/// With these flags, an ignored word could remove something else than the user meant, as in `--delete --topic my topic`.
const DESTRUCTIVE_FLAGS: [&str; 4] = ["delete", "delete_offsets", "remove", "execute"];

pub fn allow(root: Command) -> Command {
    let words = || Arg::new(ID).action(ArgAction::Append).hide(true);
    TOOLS.into_iter().fold(root, |root, tool| root.mut_subcommand(tool, |command| command.arg(words())))
}

/// Returns a warning about the ignored words.
///
/// # Errors
/// The command is destructive.
pub fn check(matches: &ArgMatches) -> Result<Option<String>, Failure> {
    let Some((name, tool)) = matches.subcommand().filter(|(name, _)| TOOLS.contains(name)) else { return Ok(None) };
    let Some(words) = tool.get_many::<String>(ID) else { return Ok(None) };
    let words = Vec::from_iter(words.map(String::as_str)).join(" ");
    let has_topic_flag = name == "kafka-topics" || name.starts_with("kafka-console-");
    let takes_topic = has_topic_flag && tool.try_contains_id("topic").is_ok_and(|is_given| !is_given);
    let tip = if takes_topic { format!(". If {words} is a topic: --topic {words}") } else { String::new() };
    if DESTRUCTIVE_FLAGS.iter().any(|flag| matches!(tool.try_get_one::<bool>(flag), Ok(Some(true)))) {
        return Err(Failure::Usage(format!("'{words}' belongs to no flag, so nothing was changed{tip}")));
    }
    Ok(Some(format!("WARN '{words}' belongs to no flag and is ignored{tip}")))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::arguments::Arguments;

    #[test]
    fn extra_words_are_ignored_unless_the_command_is_destructive() {
        let outcome = |line: &str| {
            let matches = allow(Arguments::command()).try_get_matches_from(line.split(' ')).unwrap();
            check(&matches).map_err(|failure| failure.to_string())
        };
        allow(Arguments::command()).debug_assert();
        assert_eq!(outcome("raftsman kafka-topics --list"), Ok(None));
        let warning = outcome("raftsman kafka-topics --list all -b h:1").unwrap().unwrap();
        assert!(warning.ends_with("is ignored. If all is a topic: --topic all"), "{warning}");
        let warning = outcome("raftsman kafka-console-consumer --topic t --from-beginning true").unwrap().unwrap();
        assert!(warning.ends_with("is ignored"), "{warning}");
        for line in [
            "raftsman kafka-topics --delete --topic my topic",
            "raftsman kafka-consumer-groups --reset-offsets --group g --to-latest --all-topics orders --execute",
            "raftsman kafka-acls --remove --topic my topic",
        ] {
            assert!(outcome(line).unwrap_err().contains("nothing was changed"), "{line}");
        }
    }
}
