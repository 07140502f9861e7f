//! A gRPC message stream that ends when the caller's permission is revoked.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::Frame;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::HeaderMap;

/// Returns the denial once the caller has lost its permission.
pub(crate) type Check = Arc<dyn Fn() -> Option<Status> + Send + Sync>;

/// Ends with the denial instead of passing on another frame.
pub(crate) struct Revocable {
    /// `None` after the denial.
    body: Option<Body>,
    check: Check,
    is_response: bool,
}

impl Revocable {
    pub(crate) fn request(body: Body, check: Check) -> Body {
        Body::new(Revocable { body: Some(body), check, is_response: false })
    }

    pub(crate) fn response(body: Body, check: Check) -> Body {
        Body::new(Revocable { body: Some(body), check, is_response: true })
    }
}

impl hyper::body::Body for Revocable {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        let has_data = matches!(&frame, Some(Ok(frame)) if frame.is_data());
        let Some(rejection) = has_data.then(&*self.check).flatten() else { return Poll::Ready(frame) };
        self.body = None;
        if !self.is_response {
            return Poll::Ready(Some(Err(rejection)));
        }
        // An error would only reset the stream. Trailers tell the peer why.
        let mut trailers = HeaderMap::new();
        Poll::Ready(Some(rejection.add_header(&mut trailers).map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}
