//! `cargo xtask chaos`: runs clusters of real processes under faults. The code is in `tests/chaos`.

/// The options, each with the environment variable that passes it to the tests.
const OPTIONS: &[(&str, &str)] = &[
    ("--runs", "RAFTSMAN_CHAOS_RUNS"),
    ("--fault", "RAFTSMAN_CHAOS_FAULT"),
    ("--workload", "RAFTSMAN_CHAOS_WORKLOAD"),
    ("--seed", "RAFTSMAN_CHAOS_SEED"),
    ("--kills", "RAFTSMAN_CHAOS_KILLS"),
    ("--clusters", "RAFTSMAN_CHAOS_CLUSTERS"),
    ("--release", "RAFTSMAN_RELEASE"),
    ("--apart", "RAFTSMAN_CHAOS_APART"),
];

/// Runs the campaign of faults. `--kills` only kills leaders, and `--timings` measures how long
/// clients wait.
///
/// # Errors
/// A run failed, an aim was missed, or an argument is unknown.
pub fn run(arguments: &[String]) -> Result<(), String> {
    let mut environment = Vec::new();
    let mut what = "campaign::campaign";
    let mut arguments = arguments.iter();
    while let Some(argument) = arguments.next() {
        if argument == "--timings" {
            what = "timings::timings";
            continue;
        }
        let option = OPTIONS.iter().find(|(option, _)| option == argument);
        let (Some((_, variable)), Some(value)) = (option, arguments.next()) else {
            return Err(format!(
                "chaos: unknown or incomplete option {argument:?}; expected [--runs N] [--fault F,…] [--workload W,…] [--seed S] [--release COMMIT], --kills N [--clusters C] \
                 [--apart MILLISECONDS] or --timings [--runs N]"
            ));
        };
        if argument == "--kills" {
            what = "kills::kills";
        }
        environment.push((*variable, value.as_str()));
    }
    crate::test::run_shown(&[format!("chaos::{what}")], &environment)
}
