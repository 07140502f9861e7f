//! How the program is called: by its own name, by the name of one of Kafka's tools, or by the class
//! of one.

use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, CommandFactory};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;

use crate::arguments::Arguments;
use crate::help::unknown_command;

/// The main classes of Kafka's tools that tutorials name, by the last part, and the tool each
/// belongs to.
const CLASSES: &[(&str, &str)] = &[
    ("AclCommand", "kafka-acls"),
    ("BrokerApiVersionsCommand", "kafka-broker-api-versions"),
    ("ClientMetricsCommand", "kafka-client-metrics"),
    ("ClusterTool", "kafka-cluster"),
    ("ConfigCommand", "kafka-configs"),
    ("ConsoleConsumer", "kafka-console-consumer"),
    ("ConsoleProducer", "kafka-console-producer"),
    ("ConsoleShareConsumer", "kafka-console-share-consumer"),
    ("ConsumerPerformance", "kafka-consumer-perf-test"),
    ("ConsumerGroupCommand", "kafka-consumer-groups"),
    ("DelegationTokenCommand", "kafka-delegation-tokens"),
    ("DeleteRecordsCommand", "kafka-delete-records"),
    ("DumpLogSegments", "dump-log"),
    ("EndToEndLatency", "kafka-e2e-latency"),
    ("FeatureCommand", "kafka-features"),
    ("GetOffsetShell", "kafka-get-offsets"),
    ("GroupsCommand", "kafka-groups"),
    ("Kafka", "server"),
    ("LeaderElectionCommand", "kafka-leader-election"),
    ("LogDirsCommand", "kafka-log-dirs"),
    ("MetadataQuorumCommand", "kafka-metadata-quorum"),
    ("PreferredReplicaLeaderElectionCommand", "kafka-leader-election"),
    ("ProducerPerformance", "kafka-producer-perf-test"),
    ("ReassignPartitionsCommand", "kafka-reassign-partitions"),
    ("ShareGroupCommand", "kafka-share-groups"),
    ("StorageTool", "kafka-storage"),
    ("StreamsGroupCommand", "kafka-streams-groups"),
    ("StreamsResetter", "kafka-streams-application-reset"),
    ("TopicCommand", "kafka-topics"),
    ("TransactionsCommand", "kafka-transactions"),
    ("VerifiableConsumer", "kafka-verifiable-consumer"),
    ("VerifiableProducer", "kafka-verifiable-producer"),
];

/// Kafka's tools that are not there, and why.
const MISSING: &[(&str, &str)] = &[
    ("kafka-jmx", "there is no JMX; the metrics are at /metrics of the health listener"),
    ("kafka-metadata-shell", "the metadata is kept in another format; kafka-metadata-quorum and kafka-topics show it"),
    (
        "kafka-preferred-replica-election",
        "it is now kafka-leader-election --election-type preferred --all-topic-partitions",
    ),
    ("kafka-replica-verification", "replicas compare their logs themselves; `raftsman health` says if one lags"),
    ("kafka-share-consumer-perf-test", "use Kafka's tool, which works with this cluster"),
    ("kafka-verifiable-share-consumer", "use Kafka's tool, which works with this cluster"),
    ("connect-distributed", "Kafka Connect is a separate program, which works with this cluster"),
    ("connect-standalone", "Kafka Connect is a separate program, which works with this cluster"),
    (
        "connect-mirror-maker",
        "MirrorMaker is a separate program, which works with this cluster; see also raftsman link",
    ),
    ("trogdor", "Trogdor is not included; `raftsman demo` kills nodes under load"),
    (
        "zookeeper-shell",
        "there is no ZooKeeper any more; kafka-topics, kafka-configs and kafka-cluster show the cluster",
    ),
];

/// Flags that one tool spells differently from the other tools, as (tool, flag, replacement). A replacement that ends
/// with `=` is a flag with an empty value, which keeps its position among that flag's other values.
const REWRITTEN: &[(&str, &str, &str)] = &[
    ("kafka-get-offsets", "--broker-list", "--bootstrap-server"),
    ("kafka-configs", "--entity-default", "--entity-name="),
    ("kafka-leader-election", "--admin.config", "--command-config"),
    ("kafka-streams-application-reset", "--config-file", "--command-config"),
    ("kafka-transactions", "-v", "--version"),
    ("kafka-cluster", "--config", "--command-config"),
    ("kafka-cluster", "-c", "--command-config"),
    ("kafka-cluster", "-C", "--bootstrap-controller"),
];

/// Confluent's tools, such as `kafka-avro-console-consumer`, are Kafka's with another class. Returns
/// Kafka's tool, the flag that names the class, and the class.
fn with_schemas(name: &str) -> Option<(&'static str, &'static str, String)> {
    let (format, tool) = name.strip_prefix("kafka-")?.split_once("-console-")?;
    let format = match format {
        "avro" => "Avro",
        "protobuf" => "Protobuf",
        "json-schema" => "JsonSchema",
        _ => return None,
    };
    match tool {
        "consumer" => Some(("kafka-console-consumer", "--formatter", format!("{format}MessageFormatter"))),
        "producer" => Some(("kafka-console-producer", "--line-reader", format!("{format}MessageReader"))),
        _ => None,
    }
}

/// The words of the command line, as the flags are defined: the name of a tool that the program is
/// called by becomes its subcommand, and Kafka's `-topic` becomes `--topic`.
pub fn words(called: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut words: Vec<OsString> = called.collect();
    let root = Arguments::command();
    let program = words.first().map(|path| tool_name(path)).unwrap_or_default();
    if is_tool(&root, &program) && program != root.get_name() {
        words.insert(1, program.into());
        // Help and error texts show this name.
        words[0] = root.get_name().into();
    } else if let Some(name) = words.get(1).map(|word| tool_name(word)).filter(|name| is_tool(&root, name)) {
        words[1] = name.into();
    }
    let class = words.get(1).and_then(|word| with_schemas(word.to_str()?));
    if let Some((tool, ..)) = class {
        words[1] = tool.into();
    }
    let Some(tool) = words.get(1).and_then(|word| root.find_subcommand(word)) else { return words };
    // The short flags of these commands must not be read as abbreviations.
    if matches!(tool.get_name(), "produce" | "consume") {
        return words;
    }
    let (mut known, mut visible) = (vec!["help", "version"], Vec::new());
    for flag in tool.get_arguments() {
        known.extend(flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default()));
        visible.extend(flag.get_long().filter(|_| !flag.is_hide_set()));
    }
    // As Kafka's tools do: one dash is enough, and so is the beginning of a name.
    let whole_name = |name: &str| -> Option<&str> {
        let mut longer = visible.iter().copied().filter(|flag| flag.starts_with(name));
        let exact = known.iter().copied().find(|flag| *flag == name);
        exact.or_else(|| longer.next().filter(|_| name.len() > 1 && longer.next().is_none()))
    };
    let tool_name = tool.get_name().to_owned();
    // The words after `--` belong to another program.
    let runs_command =
        tool.get_subcommands().chain([tool]).flat_map(clap::Command::get_arguments).any(clap::Arg::is_last_set);
    for word in words.iter_mut().skip(2).take_while(|word| !runs_command || **word != "--") {
        let Some(text) = word.to_str() else { continue };
        let (flag, value) = text.split_at(text.find('=').unwrap_or(text.len()));
        if let Some((_, _, other)) = REWRITTEN.iter().find(|(tool, known, _)| *tool == tool_name && *known == flag) {
            *word = format!("{other}{value}").into();
            continue;
        }
        // Word processors and web pages turn two hyphens into a dash.
        let name = flag.trim_start_matches(['-', '–', '—']);
        if name.len() < flag.len()
            && name.len() > 1
            && let Some(name) = whole_name(name)
        {
            *word = format!("--{name}{value}").into();
        }
    }
    if let Some((_, flag, class)) = class
        && !words.iter().any(|word| word.to_string_lossy().split('=').next() == Some(flag))
    {
        words.insert(2, format!("{flag}={class}").into());
    }
    words
}

/// The command line that runs a class, as kafka-run-class.sh gets it: options of the JVM, the
/// class, its arguments.
///
/// # Errors
/// The class belongs to no tool.
pub fn of_class(arguments: &[OsString]) -> Result<Vec<OsString>, Failure> {
    let mut rest = arguments.iter();
    let class = loop {
        match rest.next().and_then(|word| word.to_str()) {
            // These two have a value behind them.
            Some("-name" | "-cp") => drop(rest.next()),
            Some(option) if option.starts_with('-') => {}
            Some(class) => break class,
            None => return Err(Failure::Usage("kafka-run-class: expected a class and its arguments".to_owned())),
        }
    };
    let last = class.rsplit(['.', '$']).next().unwrap_or(class);
    let Some((_, tool)) = CLASSES.iter().find(|(name, _)| *name == last) else {
        let known = CLASSES.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ");
        return Err(Failure::Usage(format!("there is no JVM here to run {class}; known are {known}")));
    };
    Ok(["raftsman", tool].map(OsString::from).into_iter().chain(rest.cloned()).collect())
}

/// Prints what is wrong with a command line, or the requested help. For a usage error, Kafka's tools exit with 1, and
/// the other commands exit with 2.
pub fn reject(error: &clap::Error, words: &[OsString]) -> ExitCode {
    let name = words.get(1).map(|word| tool_name(word)).unwrap_or_default();
    if let "zookeeper-server-start" | "zookeeper-server-stop" = name.as_str() {
        // Succeed, so that a script that starts ZooKeeper first continues and starts Kafka.
        complain!(
            "There is no ZooKeeper any more, neither in Kafka 4 nor here: the nodes keep the metadata themselves."
        );
        return ExitCode::SUCCESS;
    }
    if let Some((_, why)) = MISSING.iter().find(|(missing, _)| *missing == name) {
        complain!("{name}: {why}");
        return ExitCode::FAILURE;
    }
    match error.get(ContextKind::InvalidSubcommand) {
        Some(ContextValue::String(unknown)) => complain!("{}", unknown_command(&Arguments::command(), words, unknown)),
        _ => {
            // The output may be closed already.
            let _ = error.print();
        }
    }
    if let Some(tip) = forgotten_flag(error, &name) {
        complain!("{tip}");
    }
    if let Some(tool) = kafkas_counterpart(error, &name) {
        complain!("This flag belongs to Kafka's tool; did you mean {tool}?");
    }
    match error.exit_code() {
        0 => ExitCode::SUCCESS,
        _ if name.starts_with("kafka-") || name == "dump-log" => ExitCode::FAILURE,
        code => ExitCode::from(u8::try_from(code).unwrap_or(2)),
    }
}

/// Kafka's tool, if it has the flag that a short command has rejected.
fn kafkas_counterpart(error: &clap::Error, command: &str) -> Option<&'static str> {
    let tool = match command {
        "topics" | "topic" => "kafka-topics",
        "groups" | "group" => "kafka-consumer-groups",
        "produce" => "kafka-console-producer",
        "consume" => "kafka-console-consumer",
        _ => return None,
    };
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg) else { return None };
    let name = word.strip_prefix("--").filter(|_| error.kind() == ErrorKind::UnknownArgument)?;
    let root = Arguments::command();
    root.find_subcommand(tool)?.get_arguments().any(|flag| flag.get_long() == Some(name)).then_some(tool)
}

/// A tip for `kafka-topics --create orders`.
fn forgotten_flag(error: &clap::Error, tool: &str) -> Option<String> {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidArg) else { return None };
    let root = Arguments::command();
    let has_topic = root.find_subcommand(tool)?.get_arguments().any(|flag| flag.get_long() == Some("topic"));
    let is_name = error.kind() == ErrorKind::UnknownArgument && !word.starts_with('-');
    if tool == "cluster" && ["health", "info", "status"].contains(&word.as_str()) {
        return Some("`raftsman cluster` starts a cluster. To check one, run `raftsman health`.".to_owned());
    }
    if is_name && tool == "cluster" {
        return Some(format!("If {word} is a command that runs tests: raftsman cluster --temporary -- {word}"));
    }
    (is_name && has_topic).then(|| format!("If {word} is a topic: --topic {word}"))
}

/// The name of a tool in a path: without directories, and without the ending that scripts have.
fn tool_name(path: &OsStr) -> String {
    let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
    [".sh", ".bat", ".exe"].iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(&name).to_owned()
}

fn is_tool(root: &Command, name: &str) -> bool {
    root.find_subcommand(name).is_some()
        || with_schemas(name).is_some()
        || name.starts_with("zookeeper-server-")
        || MISSING.iter().any(|(missing, _)| *missing == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> String {
        let words = words(line.split(' ').map(OsString::from));
        words.iter().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn tools_are_called_by_their_names() {
        for (line, expected) in [
            ("/opt/bin/kafka-topics.sh --list", "raftsman kafka-topics --list"),
            ("kafka-dump-log --files a", "raftsman kafka-dump-log --files a"),
            ("raftsman kafka-topics.sh --list", "raftsman kafka-topics --list"),
            ("raftsman kafka-topics -create -topic=a -x -1", "raftsman kafka-topics --create --topic=a -x -1"),
            ("raftsman kafka-topics --boot h:1 --desc", "raftsman kafka-topics --bootstrap-server h:1 --describe"),
            ("raftsman kafka-topics –topic a —list", "raftsman kafka-topics --topic a --list"),
            ("raftsman kafka-topics --topic a --part 3", "raftsman kafka-topics --topic a --part 3"),
            ("raftsman kafka-configs --entity-default", "raftsman kafka-configs --entity-name="),
            ("raftsman server server.properties", "raftsman server server.properties"),
            ("/bin/kafka-avro-console-consumer", "raftsman kafka-console-consumer --formatter=AvroMessageFormatter"),
            ("kafka-protobuf-console-consumer -formatter X", "raftsman kafka-console-consumer --formatter X"),
            (
                "raftsman kafka-json-schema-console-producer -topic t",
                "raftsman kafka-console-producer --line-reader=JsonSchemaMessageReader --topic t",
            ),
            ("raftsman cluster -temp -- java -version --no", "raftsman cluster --temporary -- java -version --no"),
            ("raftsman", "raftsman"),
        ] {
            assert_eq!(read(line), expected, "{line}");
        }
    }

    #[test]
    fn classes_are_tools() {
        let words = |line: &str| -> Vec<OsString> { line.split(' ').map(OsString::from).collect() };
        let found = of_class(&words("-daemon -name x kafka.tools.GetOffsetShell --topic a")).unwrap();
        assert_eq!(found, words("raftsman kafka-get-offsets --topic a"));
        assert!(of_class(&words("org.example.Mine")).unwrap_err().to_string().contains("org.example.Mine"));
        assert!(of_class(&[]).is_err());
        let root = Arguments::command();
        for (class, tool) in CLASSES {
            assert!(root.find_subcommand(tool).is_some(), "{class}: {tool}");
        }
        for (missing, _) in MISSING {
            assert!(root.find_subcommand(missing).is_none(), "{missing} is there");
        }
    }
}
