//! `cargo xtask ecosystem`: runs the jobs of `tests/ecosystem` and shows their output.

const JOBS: [&str; 5] = ["streams", "streams-group", "connect", "flink", "spark"];
const USAGE: &str = "cargo xtask ecosystem [streams | streams-group | connect | flink | spark]... [--quick] [--kafka]\n\
     --quick: only one killed node; --kafka: on Apache Kafka instead of Raftsman";

/// Runs the named jobs, or all.
///
/// # Errors
/// An output is not exact, a job failed, or something could not be installed.
pub fn run(arguments: &[String]) -> Result<(), String> {
    let (mut jobs, mut environment) = (Vec::new(), Vec::new());
    for argument in arguments {
        match argument.as_str() {
            "--quick" => environment.push(("RAFTSMAN_ECOSYSTEM_QUICK", "1")),
            "--kafka" => environment.push(("RAFTSMAN_ON_KAFKA", "1")),
            job if JOBS.contains(&job) => jobs.push(job),
            _ => return Err(USAGE.to_owned()),
        }
    }
    let jobs = if jobs.is_empty() { &JOBS[..] } else { &jobs };
    let tests: Vec<String> = jobs.iter().map(|job| format!("ecosystem::{}", job.replace('-', "_"))).collect();
    crate::test::run_shown(&tests, &environment)
}
