use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::sync::oneshot;

use crate::ClientError;

/// The position of an acknowledged record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acked {
    pub partition: i32,
    /// `None` with acks=0, or if the broker only reported the batch as a duplicate.
    pub offset: Option<i64>,
}

/// A future that resolves when a record is acknowledged or has failed.
#[derive(Debug)]
pub struct Delivery {
    settled: oneshot::Receiver<Result<Acked, ClientError>>,
}

impl Delivery {
    pub(super) fn new(settled: oneshot::Receiver<Result<Acked, ClientError>>) -> Delivery {
        Delivery { settled }
    }
}

impl Future for Delivery {
    type Output = Result<Acked, ClientError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.settled).poll(cx).map(|settled| settled.unwrap_or(Err(ClientError::Closed)))
    }
}
