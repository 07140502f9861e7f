//! Tests of the coordinators through their public interface.

mod errors;
mod harness;
mod laws;
mod settling;
mod transcripts;
mod versions;
