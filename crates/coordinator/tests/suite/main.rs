//! Tests of the coordinators through their public interface.

mod budgets;
mod errors;
mod growth;
mod harness;
mod laws;
#[allow(dead_code, reason = "only the measuring is used")]
#[path = "../../../fuzz/src/memory.rs"]
mod memory;
mod settling;
mod share_state;
mod takeover;
mod transcripts;
mod versions;
