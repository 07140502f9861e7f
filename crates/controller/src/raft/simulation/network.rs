//! Carries encoded gRPC requests to the real service of another simulated node. A node's port is its ID.
//!
//! Each message has its own delay, so messages overtake each other. As with TCP, a message on a cut link arrives late if
//! the link returns in time, and a request can arrive after its sender has given up or died.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use hyper::body::Frame;
use hyper::{Request, Response};
use raftsman_net::Security;
use raftsman_rpc::Authorized;
use raftsman_rpc::raft::raft_server::RaftServer;
use raftsman_types::Caller;
use tokio::sync::watch;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Service, StdError};

use super::executor::{self, OUTSIDE, ProcessId, is_running, spawn_on};
use super::millis;
use crate::raft::RaftService;
use crate::raft::env::connections::{LIVENESS_WINDOW, SILENCE_LIMIT};
use crate::raft::env::{Dial, random, real, sleep, timeout};

thread_local! {
    pub(super) static NETWORK: RefCell<Network> = RefCell::default();
}

#[derive(Default)]
pub(super) struct Network {
    pub listeners: BTreeMap<ProcessId, Listener>,
    /// The links, as `(from, to)`, that deliver nothing.
    pub cuts: BTreeSet<(ProcessId, ProcessId)>,
    pub latency: Duration,
    /// The share of messages whose connection breaks.
    pub loss: f64,
}

pub(super) struct Listener {
    pub service: Authorized<RaftServer<RaftService>>,
    /// Dropping it ends the open streams.
    pub open: watch::Sender<()>,
}

fn broken<E>(_: E) -> Status {
    Status::unavailable("the connection has failed")
}

async fn transmit(from: ProcessId, to: ProcessId) -> Result<(), Status> {
    let retransmit = async {
        while NETWORK.with_borrow(|it| it.cuts.contains(&(from, to))) {
            sleep(millis(100..400)).await;
        }
    };
    timeout(SILENCE_LIMIT, retransmit).await.map_err(broken)?;
    sleep(NETWORK.with_borrow(|it| it.latency) + millis(0..3)).await;
    if random::<f64>() < NETWORK.with_borrow(|it| it.loss) { Err(broken(())) } else { Ok(()) }
}

async fn exchange(from: ProcessId, to: ProcessId, mut request: Request<Body>) -> Result<Response<Body>, Status> {
    transmit(from, to).await?;
    let listener = NETWORK.with_borrow(|it| it.listeners.get(&to).map(|it| (it.service.clone(), it.open.subscribe())));
    let (mut service, mut open) = listener.ok_or_else(|| broken(()))?;
    let is_stream = request.uri().path().ends_with("/Stand");
    request.extensions_mut().insert(Caller::NODE);
    let response = spawn_on(to, async move { service.call(request).await }).await;
    transmit(to, from).await?;
    let Ok(response) = response.map_err(broken)?;
    if !is_stream {
        return Ok(response);
    }
    let ended = async move {
        loop {
            let is_closed = timeout(SILENCE_LIMIT / 3, open.changed()).await.is_ok();
            if transmit(to, from).await.is_err() || is_closed {
                return;
            }
        }
    };
    Ok(response.map(|_| Body::new(IdleStream(ended.boxed()))))
}

/// A response without messages, which fails when its connection ends.
struct IdleStream(BoxFuture<'static, ()>);

impl hyper::body::Body for IdleStream {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        self.0.as_mut().poll(cx).map(|()| Some(Err(broken(()))))
    }
}

#[derive(Debug, Clone)]
pub(crate) enum Channel {
    Real(real::Channel),
    Simulated { from: ProcessId, to: ProcessId },
}

impl Service<Request<Body>> for Channel {
    type Response = Response<Body>;
    type Error = Status;
    type Future = BoxFuture<'static, Result<Response<Body>, Status>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        match self.clone() {
            Channel::Real(mut channel) => Box::pin(async move {
                let status = |error| Status::from_error(StdError::from(error));
                poll_fn(|cx| channel.poll_ready(cx)).await.map_err(status)?;
                channel.call(request).await.map_err(status)
            }),
            Channel::Simulated { from, to } => {
                spawn_on(OUTSIDE, exchange(from, to, request)).map(Result::unwrap).boxed()
            }
        }
    }
}

pub(crate) fn channel(address: &str, security: &Security) -> Result<Channel, tonic::transport::Error> {
    if !is_running() {
        return real::channel(address, security).map(Channel::Real);
    }
    let (_, port) = address.rsplit_once(':').unwrap();
    Ok(Channel::Simulated { from: executor::with(|it| it.current), to: port.parse().unwrap() })
}

pub(crate) async fn dial(host: &str, port: u16, limit: Duration) -> Dial {
    if !is_running() {
        return real::dial(host, port, limit).await;
    }
    let from = executor::with(|it| it.current);
    // The kernel connects even while the process is paused.
    let handshake =
        spawn_on(OUTSIDE, async move { transmit(from, port).await.is_ok() && transmit(port, from).await.is_ok() });
    if timeout(limit, handshake).await != Ok(Ok(true)) {
        return Dial::NoResponse;
    }
    let open = NETWORK.with_borrow(|it| it.listeners.get(&port).map(|it| it.open.subscribe()));
    let Some(mut open) = open else { return Dial::ConnectionRefused };
    timeout(LIVENESS_WINDOW, open.changed()).await.map_or(Dial::Connected, |_| Dial::ConnectionRefused)
}
