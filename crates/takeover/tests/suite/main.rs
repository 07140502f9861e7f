//! Tests of the takeover's rules and conversions through their public interface.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod agreement;
mod conversion;
mod reading;
mod support;
