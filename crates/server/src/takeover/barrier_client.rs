//! The client of the takeover barrier: repeats a node's report to all controllers, and returns
//! their decision.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use raftsman_config::ServerConfig;
use raftsman_controller::KafkaClients;
use raftsman_env::runtime::{Runtime, boxed, multi_thread};
use raftsman_env::time::{Instant, sleep, timeout, timeout_at};
use raftsman_net::listener::ListeningSocket;
use raftsman_net::{Security, connector, endpoint, join_host_port, root_cause};
use raftsman_rpc::takeover::takeover_client::TakeoverClient;
use raftsman_rpc::takeover::verdict::Verdict;
use raftsman_rpc::takeover::{KafkaSnapshot, Running};
use raftsman_takeover::agreement::{Direction, Report, Stage};
use raftsman_takeover::kraft::Position;
use tokio::sync::{mpsc, watch};

use super::barrier_service::BarrierService;
use super::wait_reasons::{Delay, WaitReasons};
use super::{TakeoverError, wire};
use crate::node_security::NodeSecurity;

const INTERVAL: Duration = Duration::from_millis(100);
/// Longer than `INTERVAL`, because Kafka may still be listening at the address, and logs each connection attempt.
const INTERVAL_AFTER_ERROR: Duration = Duration::from_millis(400);
const SILENCE_LIMIT: Duration = Duration::from_secs(3);
/// How long an exiting controller keeps responding, so that all nodes receive its last verdict.
const LINGER: Duration = Duration::from_secs(1);

/// A verdict that a node has to act on.
pub(super) enum Instruction {
    Claim,
    Store(KafkaSnapshot),
    Finish,
    /// The controller at this address is already running in a cluster.
    Join(String, Running),
}

struct Reply {
    address: String,
    /// The stage of the report that this reply responds to.
    stage: Stage,
    verdict: Result<Verdict, String>,
}

/// Dropping the client closes its connections and its handle to the listener.
pub(super) struct BarrierClient {
    runtime: Runtime,
    report: watch::Sender<Report>,
    responses: mpsc::Receiver<Reply>,
    wait_reasons: WaitReasons,
    clients: Option<KafkaClients>,
}

impl BarrierClient {
    /// Starts reporting to the configured controllers and to the `further` ones. A controller also serves the
    /// barrier on its listener.
    pub fn begin(
        config: &ServerConfig,
        security: &NodeSecurity,
        report: Report,
        further: Vec<(String, u16)>,
        controller: Option<(Arc<BarrierService>, ListeningSocket)>,
    ) -> Result<BarrierClient, TakeoverError> {
        let runtime = multi_thread("takeover", 1).build().map_err(TakeoverError::of)?;
        let (report, (sender, responses)) = (watch::Sender::new(report), mpsc::channel(1));
        let entered = runtime.enter();
        let own =
            config.voters.iter().find(|voter| voter.node_id == config.node_id).map(|it| (it.host.clone(), it.port));
        let others = config.controller_endpoints().into_iter().chain(further).filter(|it| Some(it) != own.as_ref());
        for address in others.map(|(host, port)| join_host_port(&host, port)).collect::<BTreeSet<_>>() {
            let ask = remote(&address, &security.to_controllers)?;
            raftsman_env::task::spawn(boxed(repeat(address, report.subscribe(), sender.clone(), ask)));
        }
        let mut clients = None;
        if let Some((barrier_service, socket)) = controller {
            clients = Some(barrier_service.clone().serve(config, security, socket)?);
            let ask = move |report| std::future::ready(Ok(barrier_service.on_report(report)));
            raftsman_env::task::spawn(boxed(repeat(String::new(), report.subscribe(), sender, ask)));
        }
        drop(entered);
        Ok(BarrierClient { runtime, report, responses, wait_reasons: WaitReasons::new(), clients })
    }

    pub fn runtime(&self) -> &Runtime {
        &self.runtime
    }

    pub fn change_report(&self, change: impl FnOnce(&mut Report)) {
        self.report.send_modify(change);
    }

    /// Waits for the next instruction. Returns `None` if none arrives within `max_wait`.
    ///
    /// # Errors
    /// A controller reports an obstacle.
    pub fn next(&mut self, max_wait: Option<Duration>) -> Result<Option<Instruction>, TakeoverError> {
        let deadline = max_wait.map(|max_wait| Instant::now() + max_wait);
        loop {
            let responses = &mut self.responses;
            let response = self.runtime.block_on(async {
                match deadline {
                    Some(deadline) => timeout_at(deadline, responses.recv()).await.ok(),
                    None => Some(responses.recv().await),
                }
            });
            let Some(response) = response else { return Ok(None) };
            let no_controller = || TakeoverError::of("no controller is named: set controller.quorum.voters");
            let Reply { address, stage, verdict } = response.ok_or_else(no_controller)?;
            let report = self.report.borrow();
            let delay = match verdict {
                Ok(Verdict::Running(running))
                    if report.direction == Direction::ToKafka || running.cluster_id.is_empty() =>
                {
                    Delay::Absent(why_running(report.direction).to_owned())
                }
                Ok(Verdict::Running(running)) if is_outdated(&running, &report) => {
                    Delay::Absent("that controller has older metadata than this node, and no majority".to_owned())
                }
                Ok(Verdict::Running(running)) => return Ok(Some(Instruction::Join(address, running))),
                _ if stage != report.stage => continue,
                Ok(Verdict::Claim(_)) => return Ok(Some(Instruction::Claim)),
                Ok(Verdict::Store(snapshot)) => return Ok(Some(Instruction::Store(snapshot))),
                Ok(Verdict::Finish(_)) => return Ok(Some(Instruction::Finish)),
                Ok(Verdict::Stop(obstacle)) => {
                    drop(report);
                    self.linger();
                    return Err(TakeoverError(format!("{obstacle}. {}", state_of(stage))));
                }
                Ok(Verdict::Wait(whom)) => Delay::ByDecider(whom),
                Ok(Verdict::Defer(whom)) => Delay::ByOther(whom),
                Err(why) => Delay::Absent(why),
            };
            self.wait_reasons.note(address, delay, &report);
        }
    }

    pub fn linger(&self) {
        if self.clients.is_some() {
            self.runtime.block_on(async { sleep(LINGER).await });
        }
    }
}

impl Drop for BarrierClient {
    fn drop(&mut self) {
        if let Some(clients) = &self.clients {
            clients.threads.stop();
        }
    }
}

/// Whether a controller has only the first snapshot of an earlier attempt, after which Kafka ran again.
fn is_outdated(running: &Running, report: &Report) -> bool {
    let first =
        running.origin.map(|it| Position { epoch: it.quorum_epoch.into(), end_offset: it.first_version as i64 });
    !running.is_confirmed && first.is_some_and(|first| report.position > first)
}

fn why_running(direction: Direction) -> &'static str {
    match direction {
        Direction::FromKafka => "that controller runs without any metadata, so check its log.dirs",
        Direction::ToKafka => "Raftsman still runs there",
    }
}

fn state_of(stage: Stage) -> &'static str {
    match stage {
        Stage::Ready => "Nothing was changed on this node",
        Stage::Claimed | Stage::Done => "To return to Kafka, run raftsman takeover --back on all nodes",
    }
}

/// Returns a function that sends a report to the controller at `address`. It connects on first use.
fn remote(
    address: &str,
    security: &Security,
) -> Result<impl Fn(Report) -> futures::future::BoxFuture<'static, Result<Verdict, String>> + use<>, TakeoverError> {
    let endpoint =
        endpoint(address).map_err(|error| TakeoverError(format!("{address} is not a valid address: {error}")))?;
    let channel = endpoint.connect_with_connector_lazy(connector(SILENCE_LIMIT, security.clone()));
    let client = TakeoverClient::new(channel).max_decoding_message_size(wire::MAX_VERDICT_BYTES);
    Ok(move |report: Report| -> futures::future::BoxFuture<'static, _> {
        let mut client = client.clone();
        Box::pin(async move {
            let response = client.report(wire::to_message(&report)).await.map_err(|status| {
                std::error::Error::source(&status).map_or_else(|| status.message().to_owned(), root_cause)
            })?;
            response.into_inner().verdict.ok_or_else(|| "it runs another version of Raftsman".to_owned())
        })
    })
}

async fn repeat<F: Future<Output = Result<Verdict, String>>>(
    address: String,
    mut reports: watch::Receiver<Report>,
    responses: mpsc::Sender<Reply>,
    ask: impl Fn(Report) -> F,
) {
    loop {
        let report = reports.borrow_and_update().clone();
        let (stage, verdict) = (report.stage, ask(report).await);
        let pause = if verdict.is_ok() { INTERVAL } else { INTERVAL_AFTER_ERROR };
        // A busy node keeps reporting and drops the reply. Verdicts repeat, so it misses nothing.
        if let Ok(Err(_)) = timeout(INTERVAL, responses.send(Reply { address: address.clone(), stage, verdict })).await
        {
            return;
        }
        // A changed report is sent immediately.
        let _ = timeout(pause, reports.changed()).await;
    }
}
