//! The response body of `Replicate`. Large batches are passed to HTTP/2 by reference.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{BufMut, Bytes, BytesMut};
use hyper::body::{Body, Frame};
use prost::Message;
use prost::encoding::{WireType, encode_key, encode_varint};
use tonic::Status;
use tonic::codegen::BoxStream;
use tonic::codegen::http::HeaderMap;

use super::PREFIX_BYTES;
use crate::replica::LeaderFrame;

/// Smaller batches are copied, because each chunk costs a system call.
const BY_REFERENCE_BYTES: usize = 48 << 10;
/// The field numbers of `LeaderFrame.data` and `Data.records`.
const DATA_FIELD: u32 = 1;
const RECORDS_FIELD: u32 = 4;

pub(super) struct LeaderBody {
    /// `None` after the trailers.
    frames: Option<BoxStream<LeaderFrame>>,
    chunks: VecDeque<Bytes>,
}

impl LeaderBody {
    pub(super) fn new(frames: BoxStream<LeaderFrame>) -> LeaderBody {
        LeaderBody { frames: Some(frames), chunks: VecDeque::new() }
    }

    fn encode(&mut self, mut frame: LeaderFrame) -> Result<(), Status> {
        let length = frame.encoded_len();
        let sizes = frame.data.iter().map(|data| data.records.len());
        let referenced: usize = sizes.filter(|size| *size >= BY_REFERENCE_BYTES).sum();
        let mut buffer = BytesMut::with_capacity(PREFIX_BYTES + length - referenced);
        buffer.put_u8(0);
        buffer.put_u32(length.try_into().map_err(|_| Status::out_of_range("a replication frame exceeds 4 GiB"))?);
        // Protobuf allows fields in any order. With the records last, no small chunk follows a large one.
        let entries = std::mem::take(&mut frame.data);
        frame.encode_raw(&mut buffer);
        for mut data in entries {
            begin_field(DATA_FIELD, data.encoded_len(), &mut buffer);
            let records = std::mem::take(&mut data.records);
            data.encode_raw(&mut buffer);
            if !records.is_empty() {
                begin_field(RECORDS_FIELD, records.len(), &mut buffer);
            }
            if records.len() < BY_REFERENCE_BYTES {
                buffer.extend_from_slice(&records);
            } else {
                self.chunks.extend([buffer.split().freeze(), records]);
            }
        }
        if !buffer.is_empty() {
            self.chunks.push_back(buffer.freeze());
        }
        Ok(())
    }
}

fn begin_field(number: u32, length: usize, buffer: &mut BytesMut) {
    encode_key(number, WireType::LengthDelimited, buffer);
    encode_varint(length as u64, buffer);
}

impl Body for LeaderBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if self.chunks.is_empty()
            && let Some(frames) = &mut self.frames
        {
            let next = ready!(frames.as_mut().poll_next(cx)).unwrap_or_else(|| Err(Status::ok("")));
            if let Err(status) = next.and_then(|frame| self.encode(frame)) {
                self.frames = None;
                let mut trailers = HeaderMap::new();
                return Poll::Ready(Some(status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))));
            }
        }
        Poll::Ready(self.chunks.pop_front().map(|chunk| Ok(Frame::data(chunk))))
    }
}
