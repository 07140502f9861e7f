use std::io;
use std::sync::atomic::{AtomicI32, Ordering};

use bytes::{Buf, Bytes, BytesMut};
use raftsman_protocol::{
    AnyMessage, ApiKey, DecodeError, EncodeError, Frame, Reader, Request, RequestHeader, Str, decode_response,
    encode_request,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::stream::TLS_ALERT;

/// Requests below this size are copied into one buffer to save system calls. Larger requests are written chunk by
/// chunk, so that their records are not copied.
const MAX_COPIED_BYTES: usize = 16 << 10;
/// The minimum free buffer space for a read.
const READ_BYTES: usize = 16 << 10;

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    /// The connection is broken. It is unknown whether the server has carried out the request.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The request could not be encoded, so nothing was sent.
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

impl ExchangeError {
    pub(super) fn invalid(what: &str) -> ExchangeError {
        io::Error::new(io::ErrorKind::InvalidData, what).into()
    }
}

impl From<ExchangeError> for io::Error {
    fn from(error: ExchangeError) -> io::Error {
        match error {
            ExchangeError::Io(error) => error,
            other => io::Error::new(io::ErrorKind::InvalidData, other),
        }
    }
}

/// Turns the requests of one connection into frames.
#[derive(Debug)]
pub(super) struct Encoder {
    client_id: Option<Str>,
    next_correlation_id: AtomicI32,
}

impl Encoder {
    pub fn new(client_id: Option<Str>) -> Encoder {
        Encoder { client_id, next_correlation_id: AtomicI32::new(0) }
    }

    /// Returns the request's correlation id and its frame.
    pub fn encode(&self, key: ApiKey, request: &dyn AnyMessage, api_version: i16) -> Result<(i32, Frame), EncodeError> {
        let correlation_id = self.next_correlation_id.fetch_add(1, Ordering::Relaxed);
        let client_id = self.client_id.clone();
        let header = RequestHeader { api_key: key.code(), api_version, correlation_id, client_id };
        Ok((correlation_id, encode_request(&header, request)?))
    }
}

/// Returns the response if it has the expected correlation id.
pub(super) fn correlate(response: Bytes, expected_id: i32) -> Result<Bytes, ExchangeError> {
    if Reader::new(response.clone()).i32()? == expected_id {
        Ok(response)
    } else {
        Err(ExchangeError::invalid("a response out of order"))
    }
}

pub(super) fn decode<R: Request>(
    response: Result<Bytes, ExchangeError>,
    version: i16,
) -> Result<R::Response, ExchangeError> {
    Ok(decode_response::<R>(response?, version)?.1)
}

pub(super) async fn write_frame(socket: &mut (impl AsyncWrite + Unpin), frame: Frame) -> io::Result<()> {
    if frame.len() < MAX_COPIED_BYTES {
        socket.write_all(&frame.into_contiguous()).await?;
    } else {
        for chunk in frame.into_chunks() {
            socket.write_all(&chunk).await?;
        }
    }
    socket.flush().await
}

/// Returns the next frame without its length prefix. Bytes that follow it stay in `buffer`.
pub(super) async fn read_frame(
    socket: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
    max_bytes: usize,
) -> io::Result<Bytes> {
    fill(socket, buffer, 4).await?;
    if buffer.starts_with(&TLS_ALERT) && max_bytes < (usize::from(TLS_ALERT[0]) << 24) {
        let why = "plaintext on a TLS port: set security.protocol to SSL or SASL_SSL";
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let length = buffer.get_u32() as usize;
    if length > max_bytes {
        let why = format!("the peer does not speak Kafka's protocol, or its response is too long ({length} bytes)");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    fill(socket, buffer, length).await?;
    Ok(buffer.split_to(length).freeze())
}

/// Reads until `buffer` holds at least `length` bytes. The buffer grows only as bytes arrive, so that a large length
/// prefix alone cannot cause a large allocation.
async fn fill(socket: &mut (impl AsyncRead + Unpin), buffer: &mut BytesMut, length: usize) -> io::Result<()> {
    while buffer.len() < length {
        if buffer.capacity() < length.min(buffer.len() + READ_BYTES) {
            buffer.reserve(READ_BYTES);
        }
        if socket.read_buf(buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(())
}
