pub(crate) mod checkpoints;
pub(crate) mod cleaner;
pub(crate) mod compaction_queue;
pub(crate) mod drivers;
pub(crate) mod flusher;
pub(crate) mod housekeeping;
mod remote;
pub(crate) mod write_behind;
