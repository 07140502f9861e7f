//! `raftsman demo`: starts three nodes on temporary data, kills nodes while a producer and a
//! consumer run, and finally checks that no record is lost, duplicated or out of order.
//!
//! [`story`] runs the steps in order. Its decisions are small functions without I/O: which node to
//! kill ([`kill_choice`]), whether the cluster has recovered ([`topic_state`]), how long the gap
//! was ([`recovery`]), and the table ([`report`]). [`raftsman_client::History`] checks what was
//! read.

mod kill_choice;
mod load;
mod progress;
mod reader;
mod recovery;
mod report;
mod scratch;
mod story;
mod tamper;
mod topic_state;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use raftsman_cli_support::output::complain;
use raftsman_cli_support::signals::EndSignals;

use crate::cluster::{Node, lay_out};
use scratch::Scratch;
use story::{DemoOptions, Story};

use crate::status_line::say_over_status;
use tamper::Tamper;

const NODES: u8 = 3;
/// The exit code after Ctrl-C, as shells have it.
const INTERRUPTED: u8 = 130;
/// The default rate: so many records a second for each partition, so that a gap is seen to within a few milliseconds.
const RATE_PER_PARTITION: u32 = 200;

/// Show that killed nodes lose nothing: three nodes, a producer, a consumer, and SIGKILL.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// How many nodes to kill, one after the other: the one that leads most partitions, a follower, the active
    /// controller, and so on.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(0..=1000))]
    kills: u16,
    /// Partitions of the topic.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(i32).range(1..=100))]
    partitions: i32,
    /// Records per second across all partitions [default: 200 for each partition].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// Seconds of steady load before each kill and at the end.
    #[arg(long, hide = true, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=3600))]
    seconds: u16,
    /// Alters one acknowledged batch in what was read back: the demo must notice.
    #[arg(long, hide = true)]
    tamper: Option<Tamper>,
}

impl Arguments {
    fn plan(&self) -> DemoOptions {
        DemoOptions {
            kills: usize::from(self.kills),
            partitions: self.partitions,
            rate: self.rate.unwrap_or(RATE_PER_PARTITION * self.partitions.unsigned_abs()),
            calm: Duration::from_secs(u64::from(self.seconds)),
            tamper: self.tamper,
        }
    }
}

/// Plays the demo. To be called on the main thread, outside of any runtime.
pub fn run(arguments: Arguments) -> ExitCode {
    let ending = raftsman_env::runtime::run(play(arguments.plan()))
        .unwrap_or_else(|error| Err(format!("cannot start: {error}")));
    match ending {
        Ok(Ending::Good) => ExitCode::SUCCESS,
        Ok(Ending::Bad) => ExitCode::FAILURE,
        Ok(Ending::Interrupted) => ExitCode::from(INTERRUPTED),
        Err(error) => {
            complain!("raftsman demo: {error}");
            ExitCode::FAILURE
        }
    }
}

/// How a demo ended.
enum Ending {
    Good,
    /// The demo ran to its end, and the table names the fault.
    Bad,
    Interrupted,
}

/// Plays the demo and clears up after it.
async fn play(plan: DemoOptions) -> Result<Ending, String> {
    let mut end = EndSignals::listen_without_timeout().map_err(|error| error.to_string())?;
    let failed = |error: std::io::Error| format!("no place for the nodes: {error}");
    let mut scratch = Scratch::make().map_err(failed)?;
    // The demo's client reconnects to a restarted node immediately, so leadership can move back immediately too.
    let overrides = [("leader.imbalance.check.interval.seconds".to_owned(), "1".to_owned())];
    let layouts = lay_out(scratch.places(NODES).map_err(failed)?, 1, &overrides);
    let logs: Vec<PathBuf> = layouts.iter().map(|layout| layout.log_file()).collect();
    let nodes = layouts.into_iter().map(Node::new).collect();
    let mut story = Story::new(plan, nodes);
    let played = tokio::select! {
        played = story.play() => Some(played),
        _ = end.received() => None,
    };
    // Kill the nodes before their data is removed.
    story.kill_all().await.map_err(|error| format!("the nodes cannot be killed: {error}"))?;
    match played.map(|played| check_logs(&logs).and(played)) {
        None => {
            say_over_status("Stopped before the end; nothing is left behind.");
            Ok(Ending::Interrupted)
        }
        Some(Ok(report)) if report.is_good() => {
            say_over_status(&report.text());
            Ok(Ending::Good)
        }
        Some(Ok(report)) => {
            let directory = scratch.keep().display();
            say_over_status(&format!("{}\nThe data and logs of the nodes are left in {directory}.", report.text()));
            Ok(Ending::Bad)
        }
        Some(Err(error)) => {
            // Moves below the progress line.
            say_over_status("");
            Err(format!("{error} [the data and logs of the nodes are left in {}]", scratch.keep().display()))
        }
    }
}

/// Fails if a node has panicked. Its end would otherwise look like one of the demo's kills.
fn check_logs(logs: &[PathBuf]) -> Result<(), String> {
    let has_panic = |log: &&PathBuf| std::fs::read_to_string(log).is_ok_and(|text| text.contains("panicked at"));
    logs.iter().find(has_panic).map_or(Ok(()), |log| Err(format!("a node has panicked, see {}", log.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_follows_the_partitions_unless_it_is_given() {
        let arguments = |rate| Arguments { kills: 3, partitions: 6, rate, seconds: 2, tamper: None };
        assert_eq!(arguments(None).plan().rate, 1_200);
        assert_eq!(arguments(Some(7)).plan().rate, 7);
    }
}
