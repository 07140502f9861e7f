//! The handlers that carry records, which a release build optimizes for speed. The rest of this crate is optimized for
//! size.
//!
//! Cargo sets the optimization level for a whole crate. But async, generic and `#[inline]` functions are compiled in
//! the crate that uses them, and only `raftsman-data-path` uses these handlers. For the same reason, the synchronous
//! functions that the handlers call for each partition are `#[inline]`.

use super::registry::Begin;
use super::{data, share};

/// The functions that start the requests of the data path.
#[derive(Clone, Copy)]
pub struct DataPath {
    pub(super) produce: Begin,
    pub(super) fetch: Begin,
    pub(super) share_fetch: Begin,
    pub(super) share_acknowledge: Begin,
}

impl DataPath {
    /// Returns handlers that are compiled as part of the calling crate, at its optimization level.
    #[inline]
    pub fn compile_in_caller() -> DataPath {
        DataPath {
            produce: |context, call| Box::pin(call.serve(context, data::produce::handle)),
            fetch: |context, call| Box::pin(call.serve(context, data::fetch::handle)),
            share_fetch: |context, call| Box::pin(call.serve(context, share::share_fetch::handle)),
            share_acknowledge: |context, call| Box::pin(call.serve(context, share::share_acknowledge::handle)),
        }
    }
}
