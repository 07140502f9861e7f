//! What the clients do, and what must hold afterwards.

use std::time::Duration;

use raftsman_protocol::ApiKey;
use raftsman_testkit::try_wait_until;

use super::client::ClientProcess;
use super::cluster::ProxiedCluster;
use super::proxy::HeldRequest;

/// Sarama repeats a failed commit once a second. A commit that takes much longer is rejected each time.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(30);

/// How the coordinators move during a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Move {
    Stay,
    Away,
    /// The client's connections to the original broker are then older than the state that the broker has loaded.
    AwayAndBack,
}

pub struct Scenario {
    pub name: &'static str,
    pub moves: &'static [Move],
    pub steps: fn(&mut Trial<'_>) -> Result<(), String>,
}

/// A request is held, the client repeats it on another connection and carries on, and then the request arrives.
/// With [`Move::AwayAndBack`], the first broker sees none of the requests in between.
pub const LATE: [Scenario; 4] = {
    let moves = &[Move::Stay, Move::AwayAndBack];
    [
        Scenario { name: "late-offset-commit", moves, steps: late_offset_commit },
        Scenario { name: "late-commit", moves, steps: late_commit },
        Scenario { name: "late-abort", moves, steps: late_abort },
        Scenario { name: "late-txn-offset-commit", moves, steps: late_txn_offset_commit },
    ]
};

/// No request is late, but a broker could mistake one for a late request.
pub const TIMELY: [Scenario; 5] = {
    let moves = &[Move::Stay, Move::Away, Move::AwayAndBack];
    [
        Scenario { name: "rewind", moves, steps: rewind },
        Scenario { name: "rewind-in-transaction", moves, steps: rewind_in_transaction },
        Scenario { name: "open-transaction", moves: &[Move::Away, Move::AwayAndBack], steps: open_transaction },
        Scenario { name: "second-transaction", moves: &[Move::Away], steps: second_transaction },
        Scenario { name: "reset", moves: &[Move::Away], steps: reset },
    ]
};

fn late_offset_commit(trial: &mut Trial<'_>) -> Result<(), String> {
    let late = trial.delay(ApiKey::OffsetCommit, &["commit-offset 100"])?;
    trial.commit_offset(200)?;
    trial.commit_offset(300)?;
    trial.deliver(late);
    trial.expect_offset(300)
}

fn late_commit(trial: &mut Trial<'_>) -> Result<(), String> {
    end_two_transactions(trial, "commit", "abort")?;
    trial.expect_values(&["first"])
}

fn late_abort(trial: &mut Trial<'_>) -> Result<(), String> {
    end_two_transactions(trial, "abort", "commit")?;
    trial.expect_values(&["second-a", "second-b"])
}

/// The EndTxn of the first transaction arrives between the two records of the second.
fn end_two_transactions(trial: &mut Trial<'_>, end_first: &str, end_second: &str) -> Result<(), String> {
    trial.client.run(&["begin", "send 0 first"])?;
    let late = trial.delay(ApiKey::EndTxn, &[end_first])?;
    trial.client.run(&["begin", "send 0 second-a"])?;
    trial.deliver(late);
    trial.client.run(&["send 1 second-b", end_second])
}

fn late_txn_offset_commit(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.client.run(&["begin", "send 0 first"])?;
    let late = trial.delay(ApiKey::TxnOffsetCommit, &["send-offset 100", "commit"])?;
    trial.client.run(&["begin", "send 0 second"])?;
    // The Go clients send TxnOffsetCommit and EndTxn in one call, so only the proxy can get between them.
    let end = trial.hold(ApiKey::EndTxn, &["send-offset 200", "commit"]);
    trial.deliver(late);
    end.resume();
    trial.client.finish()?;
    trial.expect_values(&["first", "second"])?;
    trial.expect_offset(200)
}

fn rewind(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.commit_offset(300)?;
    trial.move_coordinators();
    trial.commit_offset(100)
}

fn rewind_in_transaction(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.client.run(&["begin", "send 0 first-a", "send 1 first-b", "send-offset 300", "commit"])?;
    trial.expect_offset(300)?;
    trial.move_coordinators();
    trial.client.run(&["begin", "send 0 second", "send-offset 100", "commit"])?;
    trial.expect_offset(100)
}

fn open_transaction(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.client.run(&["begin", "send 0 first-a", "send 1 first-b", "send-offset 100"])?;
    trial.move_coordinators();
    trial.client.run(&["commit"])?;
    trial.expect_values(&["first-a", "first-b"])?;
    trial.expect_offset(100)
}

/// As in [`late_commit`] across a move, the second transaction begins on the other broker, and an EndTxn then arrives
/// on the connection of the first. Here the client still uses that connection, and the EndTxn is on time.
fn second_transaction(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.client.run(&["begin", "send 0 first", "commit"])?;
    trial.move_coordinators();
    trial.client.run(&["begin", "send 1 second"])?;
    trial.move_coordinators();
    trial.client.run(&["commit"])?;
    trial.expect_values(&["first", "second"])
}

fn reset(trial: &mut Trial<'_>) -> Result<(), String> {
    trial.commit_offset(300)?;
    trial.close()?;
    trial.move_coordinators();
    trial.cluster.tools().run("groups", &["reset", &trial.name, "--to", "100"])?;
    trial.expect_offset(100)
}

/// One run of a scenario.
pub struct Trial<'a> {
    cluster: &'a mut ProxiedCluster,
    client: &'a mut ClientProcess,
    /// The group, the transactional ID and the output topic.
    name: String,
    movement: Move,
    is_open: bool,
}

impl Scenario {
    /// Runs the steps with a new producer and consumer.
    pub fn run(&self, cluster: &mut ProxiedCluster, client: &mut ClientProcess, movement: Move) -> Result<(), String> {
        let name = format!("{}-{movement:?}", self.name);
        cluster.create_output_topic(&name);
        client.run(&[&format!("connect {name}"), "init", "join"])?;
        let mut trial = Trial { cluster, client, name, movement, is_open: true };
        let result = (self.steps)(&mut trial);
        result.and(trial.close())
    }
}

impl Trial<'_> {
    fn close(&mut self) -> Result<(), String> {
        if std::mem::take(&mut self.is_open) { self.client.run(&["close"]) } else { Ok(()) }
    }

    fn move_coordinators(&mut self) {
        if self.movement != Move::Stay {
            self.cluster.move_coordinators();
        }
        if self.movement == Move::AwayAndBack {
            self.cluster.move_coordinators();
        }
    }

    /// Starts commands, and holds their first request of an API.
    fn hold(&mut self, api: ApiKey, commands: &[&str]) -> HeldRequest {
        self.cluster.coordinator_proxy().hold(api, || self.client.start(commands))
    }

    /// Runs commands, whose first request of an API is held while its connection breaks. The coordinators move away
    /// before the client can repeat the request.
    fn delay(&mut self, api: ApiKey, commands: &[&str]) -> Result<HeldRequest, String> {
        let request = self.hold(api, commands);
        if self.movement != Move::Stay {
            self.cluster.move_coordinators();
        }
        request.disconnect_client();
        self.client.finish()?;
        Ok(request)
    }

    /// Moves the coordinators back, and delivers a delayed request. Returns when all its effects are visible.
    fn deliver(&mut self, request: HeldRequest) {
        if self.movement == Move::AwayAndBack {
            self.cluster.move_coordinators();
        }
        request.deliver();
        self.cluster.wait_for_markers(&self.name);
    }

    fn commit_offset(&mut self, offset: i64) -> Result<(), String> {
        self.client.run(&[&format!("commit-offset {offset}")])?;
        let is_stored = || self.cluster.committed_offset(&self.name) == Some(offset);
        try_wait_until(&format!("offset {offset}"), COMMIT_TIMEOUT, is_stored)
    }

    fn expect_offset(&self, expected: i64) -> Result<(), String> {
        match self.cluster.committed_offset(&self.name) {
            Some(offset) if offset == expected => Ok(()),
            offset => Err(format!("the committed offset is {offset:?} instead of {expected}")),
        }
    }

    fn expect_values(&self, expected: &[&str]) -> Result<(), String> {
        self.cluster.wait_for_markers(&self.name);
        match self.cluster.committed_values(&self.name) {
            values if values == expected => Ok(()),
            values => Err(format!("read_committed returns {values:?} instead of {expected:?}")),
        }
    }
}
