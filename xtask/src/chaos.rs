//! `cargo xtask chaos`: runs clusters of real processes under faults. The code is in `tests/chaos`.

#[derive(clap::Args)]
#[command(args_override_self = true)]
pub struct Arguments {
    /// How many runs; by default one for each pair of fault and workload, or one with --operator
    #[arg(long)]
    runs: Option<u64>,
    /// The faults, separated by commas; by default all
    #[arg(long)]
    fault: Option<String>,
    /// The workloads, separated by commas; by default all
    #[arg(long)]
    workload: Option<String>,
    /// The seed of the first run
    #[arg(long)]
    seed: Option<u64>,
    /// The release from which the fault `upgrade` starts; by default the latest
    #[arg(long, value_name = "COMMIT")]
    release: Option<String>,
    /// Close the clusters in this way. The fault `upgrade` then uses `plain`, which releases have
    #[arg(long, value_parser = ["scram", "mutual-tls", "plain"], conflicts_with_all = ["kills", "timings"])]
    closed: Option<String>,
    /// The controllers of the clusters whose network is cut; by default combined-3
    #[arg(long, value_parser = ["combined-3", "combined-5", "dedicated-3", "dedicated-5"])]
    #[arg(conflicts_with_all = ["kills", "timings", "operator"])]
    layout: Option<String>,
    /// Only kill leaders, this many times
    #[arg(long)]
    kills: Option<u64>,
    /// With --kills: how many clusters run at a time
    #[arg(long)]
    clusters: Option<u64>,
    /// With --kills: the time between kills
    #[arg(long, value_name = "MILLISECONDS")]
    apart: Option<u64>,
    /// Only measure how long clients wait after faults
    #[arg(long, overrides_with = "kills")]
    timings: bool,
    /// Run random sequences of administrative operations, and compare the records with a model
    #[arg(long, conflicts_with_all = ["fault", "workload", "release", "closed", "kills", "timings"])]
    operator: bool,
    /// With --operator: the operations, separated by commas; by default all
    #[arg(long, requires = "operator")]
    operation: Option<String>,
    /// With --operator: start further runs for this long. From 10 minutes on, every supported pair of features must meet
    #[arg(long, requires = "operator")]
    minutes: Option<u64>,
}

/// # Errors
/// A run failed, or an aim was missed.
pub fn run(arguments: Arguments) -> Result<(), String> {
    let test = match (arguments.timings, arguments.kills) {
        _ if arguments.operator => "chaos::operator::campaign",
        (true, _) => "chaos::timings::timings",
        (false, Some(_)) => "chaos::kills::kills",
        (false, None) => "chaos::campaign::campaign",
    };
    let text = |number: Option<u64>| number.map(|number| number.to_string());
    let variables = [
        ("RAFTSMAN_CHAOS_RUNS", text(arguments.runs)),
        ("RAFTSMAN_CHAOS_FAULT", arguments.fault),
        ("RAFTSMAN_CHAOS_WORKLOAD", arguments.workload),
        ("RAFTSMAN_CHAOS_SEED", text(arguments.seed)),
        ("RAFTSMAN_RELEASE", arguments.release),
        ("RAFTSMAN_CHAOS_CLOSED", arguments.closed),
        ("RAFTSMAN_CHAOS_LAYOUT", arguments.layout),
        ("RAFTSMAN_CHAOS_KILLS", text(arguments.kills)),
        ("RAFTSMAN_CHAOS_CLUSTERS", text(arguments.clusters)),
        ("RAFTSMAN_CHAOS_APART", text(arguments.apart)),
        ("RAFTSMAN_CHAOS_OPERATION", arguments.operation),
        ("RAFTSMAN_CHAOS_MINUTES", text(arguments.minutes)),
    ];
    let given: Vec<_> = variables.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?))).collect();
    crate::test::run_shown(&[test.to_owned()], &given)
}
