//! Explains in the log which nodes a takeover is waiting for.

use std::collections::BTreeMap;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_takeover::agreement::{Direction, Report, Stage};
use raftsman_types::WaitLog;

/// The minimum time between two log lines, and before the first one.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(1);
/// After this time the same line is logged again.
const REPEAT_INTERVAL: Duration = Duration::from_secs(60);

/// Why a node has to wait, according to the last response from a controller's address. The deciding voter knows the
/// most, so its reason sorts first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Delay {
    ByDecider(String),
    ByOther(String),
    /// Why there was no usable response.
    Absent(String),
}

#[derive(Debug)]
pub(super) struct WaitReasons {
    delays: BTreeMap<String, Delay>,
    log: WaitLog,
    started: Instant,
}

impl WaitReasons {
    pub fn new() -> WaitReasons {
        WaitReasons {
            delays: BTreeMap::new(),
            log: WaitLog::repeating(MIN_LOG_INTERVAL, REPEAT_INTERVAL),
            started: Instant::now(),
        }
    }

    pub fn note(&mut self, address: String, delay: Delay, report: &Report) {
        self.delays.insert(address, delay);
        if let Some(line) = self.log.due(Some(self.line(report)), self.started.elapsed()) {
            tracing::warn!("{line}");
        }
    }

    fn line(&self, report: &Report) -> String {
        let named = self.delays.values().filter(|delay| **delay != Delay::ByOther(String::new())).min();
        let whom = match named {
            Some(Delay::ByDecider(whom) | Delay::ByOther(whom)) => whom,
            Some(Delay::Absent(_)) => "the controllers",
            None => "the voter with the longest log, which this node's settings may not name",
        };
        let absent = self.delays.iter().filter_map(|(address, delay)| match delay {
            Delay::Absent(why) => Some(format!("; {address}: {why}")),
            _ => None,
        });
        let advice = match (report.direction, report.stage) {
            (Direction::FromKafka, Stage::Ready) => {
                "Stop Kafka and start Raftsman on all nodes. Nothing has changed here, so Kafka can be started again instead"
            }
            (Direction::FromKafka, _) => "Start Raftsman on all nodes",
            (Direction::ToKafka, Stage::Done) => {
                "This node is already rolled back, and only reports that to the others"
            }
            (Direction::ToKafka, _) => "Stop Raftsman and run this command on all nodes",
        };
        format!(
            "takeover: waiting for {whom}{}. {advice}. To exclude a lost node, set takeover.without=ID on all \
             controllers",
            absent.collect::<String>()
        )
    }
}
