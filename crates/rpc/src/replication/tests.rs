use std::pin::{Pin, pin};
use std::task::Waker;

use bytes::Bytes;
use hyper::body::{Body as _, Frame};
use tonic::Code;
use tonic::codegen::http::StatusCode;
use tonic::codegen::tokio_stream::iter;

use super::*;
use crate::replica::{Data, LeaderFrame, SubscriptionState};

fn block_on<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    loop {
        if let Poll::Ready(output) = work.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return output;
        }
    }
}

fn frames() -> Vec<LeaderFrame> {
    let data = |size: &usize| Data {
        subscription: 3,
        records: (0..*size).map(|i| (i % 251) as u8).collect(),
        high_watermark: -1,
        ..Default::default()
    };
    let sizes: [&[usize]; 5] = [&[], &[0], &[100_000], &[1, 50_000, 50_000, 127, 128], &[900]];
    let frame = |sizes: &[usize]| LeaderFrame {
        data: sizes.iter().map(data).collect(),
        states: vec![SubscriptionState::default(); sizes.len()],
        probe: sizes.len() as u64,
    };
    sizes.map(frame).into()
}

fn chunks_of(mut body: Body) -> Vec<Bytes> {
    let next = || block_on(poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)))?.unwrap().into_data().ok();
    std::iter::from_fn(next).collect()
}

fn encoded(frames: Vec<LeaderFrame>, end: Option<Status>) -> Body {
    Body::new(LeaderBody::new(Box::pin(iter(frames.into_iter().map(Ok).chain(end.map(Err))))))
}

/// A body that arrives in pieces of the given size.
struct Pieces(Bytes, usize);

impl hyper::body::Body for Pieces {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Pieces(rest, size) = self.get_mut();
        Poll::Ready((!rest.is_empty()).then(|| Ok(Frame::data(rest.split_to(rest.len().min(*size))))))
    }
}

fn read_all(body: Body, limit: usize) -> Result<Vec<LeaderFrame>, Status> {
    let mut reader = LeaderFrameReader::new(body, limit);
    std::iter::from_fn(|| block_on(reader.message()).transpose()).collect()
}

#[test]
fn tonic_decodes_our_frames() {
    let decoder = ProstDecoder::<LeaderFrame>::new(BufferSettings::default());
    let mut stream = Streaming::new_response(decoder, encoded(frames(), None), StatusCode::OK, None, None);
    assert_eq!(Vec::from_iter(std::iter::from_fn(|| block_on(stream.message()).unwrap())), frames());
}

#[test]
fn tonics_frames_are_decoded_wherever_chunks_end() {
    let body = EncodeBody::new_client(ProstEncoder::new(BufferSettings::default()), iter(frames()).map(Ok), None, None);
    let wire = Bytes::from(chunks_of(Body::new(body)).concat());
    for size in [1, 3, 5, 1000, 60_000, wire.len()] {
        assert_eq!(read_all(Body::new(Pieces(wire.clone(), size)), 1 << 20).unwrap(), frames(), "{size}");
    }
}

#[test]
fn a_large_batch_is_not_copied() {
    let sent = frames();
    let received = read_all(encoded(sent.clone(), None), 1 << 20).unwrap();
    assert_eq!(received, sent);
    assert_eq!(received[2].data[0].records.as_ptr(), sent[2].data[0].records.as_ptr());
}

#[test]
fn a_status_and_malformed_frames_end_the_stream_with_an_error() {
    let code = |body, limit| read_all(body, limit).unwrap_err().code();
    assert_eq!(code(encoded(frames(), Some(Status::permission_denied("revoked"))), 1 << 20), Code::PermissionDenied);
    assert_eq!(code(encoded(frames(), None), 99_999), Code::OutOfRange);
    let malformed: [&[u8]; 4] = [&[0, 0], &[0, 0, 0, 0, 2], &[1, 0, 0, 0, 0], &[0, 0, 0, 0, 2, 10, 5, 0, 0, 0, 0, 0]];
    for wire in malformed {
        assert_eq!(code(Body::new(Pieces(Bytes::from_static(wire), 2)), 100), Code::Internal, "{wire:?}");
    }
}
