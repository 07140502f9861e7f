use std::ops::RangeInclusive;

use bytes::Bytes;

use crate::{ApiKey, DecodeError, EncodeError, Frame, Reader, RequestHeader, Writer};

/// A message with a schema for each of its versions.
pub trait Message: Sized + Sync + 'static {
    /// Kafka's name.
    const NAME: &'static str;
    /// All versions that can be read and written. A broker may offer fewer.
    const VERSIONS: RangeInclusive<i16>;

    /// Reads the body. Fields that the version lacks get their defaults, unknown tagged fields are
    /// dropped, and bytes after the body remain in the reader.
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError>;

    /// Writes the body. A field that the version lacks is dropped if Kafka calls it ignorable or it
    /// has its default value; otherwise this is an [`EncodeError::UnsupportedField`].
    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// The field `throttle_time_ms`, or 0 if the message has none.
    fn throttle_time_ms(&self) -> i32 {
        0
    }

    /// Sets the field `throttle_time_ms`. Does nothing if the message has none.
    fn set_throttle_time_ms(&mut self, _throttle_time_ms: i32) {}

    /// Calls `visit` with every error code in a response, including the code for "no error". Does
    /// nothing for other messages.
    fn visit_errors(&self, _visit: &mut dyn FnMut(i16)) {}
}

/// The object-safe part of [`Message`], for code that is the same for all messages.
pub trait AnyMessage: Sync {
    /// See [`Message::encode`].
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError>;

    /// See [`Message::throttle_time_ms`].
    fn throttle_ms(&self) -> i32;

    /// See [`Message::set_throttle_time_ms`].
    fn set_throttle_ms(&mut self, throttle_time_ms: i32);

    /// See [`Message::visit_errors`].
    fn for_each_error(&self, visit: &mut dyn FnMut(i16));
}

impl<M: Message> AnyMessage for M {
    fn write(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        self.encode(w, version)
    }

    fn throttle_ms(&self) -> i32 {
        self.throttle_time_ms()
    }

    fn set_throttle_ms(&mut self, throttle_time_ms: i32) {
        self.set_throttle_time_ms(throttle_time_ms);
    }

    fn for_each_error(&self, visit: &mut dyn FnMut(i16)) {
        self.visit_errors(visit);
    }
}

/// A request, with the type of its response.
pub trait Request: Message {
    const KEY: ApiKey;
    type Response: Message;
}

pub(crate) fn check_decode_version<M: Message>(version: i16) -> Result<(), DecodeError> {
    if M::VERSIONS.contains(&version) {
        return Ok(());
    }
    Err(DecodeError::UnsupportedVersion { message: M::NAME, version })
}

pub(crate) fn check_encode_version<M: Message>(version: i16) -> Result<(), EncodeError> {
    if M::VERSIONS.contains(&version) {
        return Ok(());
    }
    Err(EncodeError::UnsupportedVersion { message: M::NAME, version })
}

/// Encodes a request with its header, in the version that the header names.
pub fn encode_request(header: &RequestHeader, request: &dyn AnyMessage) -> Result<Frame, EncodeError> {
    let mut w = Writer::new();
    header.encode(&mut w)?;
    request.write(&mut w, header.api_version)?;
    finish(w)
}

/// Encodes a response with its header, in the version of the request.
pub fn encode_response(
    key: ApiKey,
    version: i16,
    correlation_id: i32,
    response: &dyn AnyMessage,
) -> Result<Frame, EncodeError> {
    let mut w = Writer::new();
    w.i32(correlation_id);
    if key.response_header_version(version) > 0 {
        w.uvarint(0);
    }
    response.write(&mut w, version)?;
    finish(w)
}

/// Reads a response from a frame without its length prefix. Returns the correlation id and the
/// body.
pub fn decode_response<R: Request>(frame: Bytes, version: i16) -> Result<(i32, R::Response), DecodeError> {
    let mut r = Reader::for_response(frame);
    let correlation_id = r.i32()?;
    if R::KEY.response_header_version(version) > 0 {
        r.skip_tagged_fields()?;
    }
    let response = R::Response::decode(&mut r, version)?;
    r.expect_end()?;
    Ok((correlation_id, response))
}

fn finish(w: Writer) -> Result<Frame, EncodeError> {
    match i32::try_from(w.len()) {
        Ok(_) => Ok(w.finish()),
        Err(_) => Err(EncodeError::TooLong { what: "frame", length: w.len() }),
    }
}
