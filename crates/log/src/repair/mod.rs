//! Repairs one corrupt segment with batches from another copy of the log.
//!
//! [`scan`] finds the valid batches of a file. [`SegmentRepair`] tracks the offsets that are missing between those
//! batches, and writes a complete segment beside the corrupt one. Both work without the log's lock, because sealed
//! segments do not change. Only the swap needs the log (`log::repairing`). [`salvage`] reads from files that no log has
//! open. [`torn`] tells corruption from a torn write.

mod paging;
mod quarantined;
mod salvage;
mod scan;
mod segment_repair;
mod skipping;
mod torn;
mod writing;

pub use paging::{BatchPage, PagePosition};
pub use quarantined::QuarantinedSegment;
pub(crate) use salvage::keep_truncated;
pub use salvage::{last_salvageable_batch, salvage};
pub(crate) use scan::SegmentBytes;
pub(crate) use segment_repair::RepairTarget;
pub use segment_repair::{CopiedRange, SegmentRepair};
pub(crate) use skipping::KnownTransactions;
pub(crate) use torn::written_end;
pub use writing::RepairedSegment;
pub(crate) use writing::copy_range;
pub(crate) use writing::temporary_path;
