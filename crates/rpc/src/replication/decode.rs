//! Reads leader frames directly from the chunks that HTTP/2 has received.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use hyper::body::{Body as _, Frame};
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

use super::PREFIX_BYTES;
use crate::replica::LeaderFrame;

pub struct LeaderFrameReader {
    body: Body,
    received: Received,
    /// The length of the next message, once its prefix is read.
    length: Option<usize>,
    max_frame_bytes: usize,
    /// The number of data entries in the previous frame, as an estimate for the next.
    entries: usize,
}

impl LeaderFrameReader {
    pub fn new(body: Body, max_frame_bytes: usize) -> LeaderFrameReader {
        LeaderFrameReader { body, received: Received::default(), length: None, max_frame_bytes, entries: 0 }
    }

    /// The next frame, or `None` at the end of the stream. This method is cancel safe.
    ///
    /// # Errors
    /// The leader's status, a transport error, or a malformed message.
    pub async fn message(&mut self) -> Result<Option<LeaderFrame>, Status> {
        loop {
            if let Some(frame) = self.decode()? {
                return Ok(Some(frame));
            }
            match poll_fn(|cx| Pin::new(&mut self.body).poll_frame(cx)).await.transpose()?.map(Frame::into_data) {
                Some(Ok(chunk)) => self.received.push(chunk),
                Some(Err(other)) => other.trailers_ref().map_or(Ok(()), check_status)?,
                None if self.length.is_none() && !self.received.has_remaining() => return Ok(None),
                None => return Err(Status::internal("the replication stream ended within a frame")),
            }
        }
    }

    fn decode(&mut self) -> Result<Option<LeaderFrame>, Status> {
        if self.length.is_none() && self.received.remaining() >= PREFIX_BYTES {
            let (compression, length, limit) =
                (self.received.get_u8(), self.received.get_u32() as usize, self.max_frame_bytes);
            if compression != 0 {
                return Err(Status::internal("a replication frame is compressed"));
            }
            if length > limit {
                return Err(Status::out_of_range(format!(
                    "a replication frame of {length} bytes exceeds the limit of {limit}"
                )));
            }
            self.length = Some(length);
        }
        let Some(length) = self.length.take_if(|length| *length <= self.received.remaining()) else { return Ok(None) };
        let mut frame = LeaderFrame { data: Vec::with_capacity(self.entries), ..Default::default() };
        frame.merge((&mut self.received).take(length)).map_err(|error| Status::internal(error.to_string()))?;
        self.entries = frame.data.len();
        Ok(Some(frame))
    }
}

pub(super) fn check_status(headers: &HeaderMap) -> Result<(), Status> {
    Status::from_header_map(headers).filter(|status| status.code() != Code::Ok).map_or(Ok(()), Err)
}

/// Received chunks as one buffer.
#[derive(Default)]
struct Received {
    /// Empty only if `later` is.
    first: Bytes,
    later: VecDeque<Bytes>,
    later_bytes: usize,
}

impl Received {
    fn push(&mut self, chunk: Bytes) {
        self.later_bytes += chunk.len();
        self.later.push_back(chunk);
        self.advance(0);
    }
}

impl Buf for Received {
    fn remaining(&self) -> usize {
        self.first.len() + self.later_bytes
    }

    fn chunk(&self) -> &[u8] {
        &self.first
    }

    fn advance(&mut self, mut count: usize) {
        while count >= self.first.len() {
            count -= self.first.len();
            // A consumed chunk is released, so that HTTP/2 can reuse its buffer.
            self.first = Bytes::new();
            let Some(next) = self.later.pop_front() else { break };
            self.later_bytes -= next.len();
            self.first = next;
        }
        self.first.advance(count);
    }

    fn copy_to_bytes(&mut self, length: usize) -> Bytes {
        if length <= self.first.len() {
            let bytes = self.first.split_to(length);
            self.advance(0);
            return bytes;
        }
        let mut joined = BytesMut::with_capacity(length);
        joined.put(self.take(length));
        joined.freeze()
    }
}
