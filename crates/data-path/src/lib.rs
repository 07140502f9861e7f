//! Compiles the broker's Produce, Fetch, ShareFetch and ShareAcknowledge handlers at this crate's optimization level,
//! which is higher than the broker's. Their source is in `raftsman-broker`: see `api/data_path.rs` there.

use raftsman_broker::api::DataPath;

/// Returns the handlers. Inlining this function would compile them in the caller's crate instead.
#[inline(never)]
pub fn handlers() -> DataPath {
    DataPath::compile_in_caller()
}
