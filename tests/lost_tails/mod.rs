//! A log loses its tail, and new records reuse the offsets. Nothing that points into the log may skip these records.

mod copies;
mod queues;
mod rig;
