use std::cell::RefCell;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftsman_client::{ClientError, ClientOptions, Connection};
use raftsman_protocol::{Message, Request};
use raftsman_testkit::{ClusterOptions, ProcessCluster};
use raftsman_types::ErrorCode;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::meter::ThreadTimes;
use crate::processes::start_cluster;
use crate::report::Result;

/// An operation is repeated in rounds, and the cheapest round counts: others may include periodic
/// work such as checkpoints.
const ROUNDS: usize = 3;
const ROUND: Duration = Duration::from_millis(50);
/// The nodes count as quiet after a window in which they used less than a fifth of a core.
const WINDOW: Duration = Duration::from_millis(25);
const MAX_WINDOWS: usize = 400;
/// How long a request may take, with its repetitions.
const WAIT_TIMEOUT: Duration = Duration::from_secs(300);
/// Requests that are in flight while a cluster is filled.
const IN_FLIGHT: usize = 64;

/// Each coordinator has one shard, so that all that exists is next to what is measured. Logs are
/// not flushed, because that constant cost would hide others. No member's session ends.
const SETTINGS: &[(&str, &str)] = &[
    ("log.durability", "written"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.share.max.size", "1000"),
    ("group.consumer.session.timeout.ms", "900000"),
    ("group.consumer.max.session.timeout.ms", "900000"),
    ("group.streams.session.timeout.ms", "900000"),
    ("group.streams.max.session.timeout.ms", "900000"),
    ("group.share.session.timeout.ms", "900000"),
    ("group.share.max.session.timeout.ms", "900000"),
];

/// How many times more work an operation has at ten times the size.
#[derive(Clone, Copy)]
pub enum Needs {
    Same = 1,
    Tenfold = 10,
}

pub struct Measured {
    pub what: String,
    pub needs: Needs,
    /// CPU time of all nodes for one operation.
    pub micros: f64,
}

/// A response that has not been waited for.
pub type Pending<R> = JoinHandle<Result<<R as Request>::Response, ClientError>>;

/// A cluster of one size, and what was measured on it. Requests go to its first node.
pub struct Trial {
    connection: Arc<Connection>,
    address: SocketAddr,
    runtime: Runtime,
    pub cluster: RefCell<ProcessCluster>,
    measured: RefCell<Vec<Measured>>,
}

impl Trial {
    pub fn on_one_node() -> Result<Trial> {
        Trial::start(1, &[])
    }

    pub fn start(nodes: usize, settings: &[(&str, &str)]) -> Result<Trial> {
        let cluster = start_cluster(ClusterOptions::new(nodes, &[SETTINGS, settings].concat()));
        let (runtime, address) = (Builder::new_current_thread().enable_all().build()?, cluster.nodes[0].client_address);
        let connection = connect(&runtime, address)?;
        Ok(Trial { connection, address, runtime, cluster: RefCell::new(cluster), measured: RefCell::default() })
    }

    /// Ends the cluster.
    pub fn finish(self) -> Vec<Measured> {
        self.measured.into_inner()
    }

    /// Replaces the connection, after a restart of the first node.
    pub fn reconnect(&mut self) -> Result {
        self.connection = self.connect()?;
        Ok(())
    }

    /// Opens another connection.
    pub fn connect(&self) -> Result<Arc<Connection>> {
        connect(&self.runtime, self.address)
    }

    /// Sends a request and waits for the response. Any error code in it is a failure.
    pub fn ask<R: Request>(&self, request: &R, version: i16) -> Result<R::Response> {
        Ok(self.runtime.block_on(ask(&self.connection, request, version))?)
    }

    /// Sends many requests without waiting for each response.
    pub fn ask_all<R>(&self, requests: impl IntoIterator<Item = R>, version: i16) -> Result<Vec<R::Response>>
    where
        R: Request<Response: Send> + Send + Sync + 'static,
    {
        let (mut requests, mut responses) = (requests.into_iter().peekable(), Vec::new());
        while requests.peek().is_some() {
            let some = requests.by_ref().take(IN_FLIGHT);
            let sent: Vec<Pending<R>> = some.map(|request| self.send(&self.connection, request, version)).collect();
            for pending in sent {
                responses.push(self.receive(pending)?);
            }
        }
        Ok(responses)
    }

    /// Queues a request. It leaves when the trial next waits for anything.
    pub fn send<R>(&self, connection: &Arc<Connection>, request: R, version: i16) -> Pending<R>
    where
        R: Request<Response: Send> + Send + Sync + 'static,
    {
        let connection = Arc::clone(connection);
        self.runtime.spawn(async move { ask(&connection, &request, version).await })
    }

    pub fn receive<T>(&self, pending: JoinHandle<Result<T, ClientError>>) -> Result<T> {
        Ok(self.runtime.block_on(pending)??)
    }

    pub fn sleep(&self, time: Duration) {
        self.runtime.block_on(async { tokio::time::sleep(time).await });
    }

    /// Measures a request that can be sent again and again.
    pub fn request<R: Request>(&self, what: &str, needs: Needs, request: &R, version: i16) -> Result {
        self.repeat(what, needs, |_| self.ask(request, version))
    }

    /// Measures an operation that leaves the cluster's size as it is. It gets the number of its run.
    pub fn repeat<T>(&self, what: &str, needs: Needs, operation: impl FnMut(usize) -> Result<T>) -> Result {
        self.measure(what, needs, ROUNDS, |runs, elapsed| runs == 0 || elapsed < ROUND, operation)
    }

    /// Measures exactly `count` runs of an operation.
    pub fn times<T>(
        &self,
        count: usize,
        what: &str,
        needs: Needs,
        operation: impl FnMut(usize) -> Result<T>,
    ) -> Result {
        self.measure(what, needs, 1, |runs, _| runs < count, operation)
    }

    /// Measures the nodes while nothing is asked.
    pub fn idle(&self) -> Result {
        self.times(1, "half a second without requests", Needs::Same, |_| {
            self.sleep(Duration::from_millis(500));
            Ok(())
        })
    }

    /// The time includes what the nodes do in the background after their responses.
    fn measure<T>(
        &self,
        what: &str,
        needs: Needs,
        rounds: usize,
        goes_on: impl Fn(usize, Duration) -> bool,
        mut operation: impl FnMut(usize) -> Result<T>,
    ) -> Result {
        let (mut times, mut numbers, mut micros) = (self.wait_until_quiet()?, 0, f64::MAX);
        for _ in 0..rounds {
            let (began, mut runs) = (Instant::now(), 0);
            while goes_on(runs, began.elapsed()) {
                operation(numbers + runs).map_err(|error| format!("{what}: {error}"))?;
                runs += 1;
            }
            numbers += runs;
            let before = std::mem::replace(&mut times, self.wait_until_quiet()?);
            micros = micros.min(times.since(&before).as_secs_f64() * 1e6 / runs as f64);
        }
        self.measured.borrow_mut().push(Measured { what: what.to_owned(), needs, micros });
        Ok(())
    }

    /// Returns the nodes' times when their work had ended, or after ten seconds.
    fn wait_until_quiet(&self) -> Result<ThreadTimes> {
        let mut times = ThreadTimes::of_nodes(&self.cluster.borrow())?;
        for _ in 0..MAX_WINDOWS {
            self.sleep(WINDOW);
            let before = std::mem::replace(&mut times, ThreadTimes::of_nodes(&self.cluster.borrow())?);
            if times.since(&before) < WINDOW / 5 {
                break;
            }
        }
        Ok(times)
    }
}

fn connect(runtime: &Runtime, address: SocketAddr) -> Result<Arc<Connection>> {
    let options =
        ClientOptions { connect_timeout: WAIT_TIMEOUT, request_timeout: WAIT_TIMEOUT, ..ClientOptions::default() };
    Ok(Arc::new(runtime.block_on(Connection::open(&address.ip().to_string(), address.port(), &options))?))
}

/// Repeats a request while a coordinator or a leader is not ready.
async fn ask<R: Request>(connection: &Connection, request: &R, version: i16) -> Result<R::Response, ClientError> {
    let began = Instant::now();
    loop {
        let response = connection.request(request, version).await?;
        let mut error = None;
        response.visit_errors(&mut |code| error = error.or((code != 0).then(|| ErrorCode::from_code(code))));
        match error {
            // The response to a classic group's first join has the member's id.
            None | Some(ErrorCode::MemberIdRequired) => return Ok(response),
            Some(
                ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorNotAvailable
                | ErrorCode::CoordinatorLoadInProgress
                | ErrorCode::ConcurrentTransactions
                | ErrorCode::NotLeaderOrFollower,
            ) if began.elapsed() < WAIT_TIMEOUT => tokio::time::sleep(Duration::from_millis(2)).await,
            Some(code) => return Err(ClientError::Server { code, message: format!("{}: {code:?}", R::NAME) }),
        }
    }
}
