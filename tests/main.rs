//! Tests of the whole system, in one program. `README.md` says what each directory holds.

mod applications;
mod chaos;
mod cluster;
mod commands;
mod compat;
mod corruption;
mod disk_faults;
mod docker;
mod ecosystem;
mod harness;
mod health;
mod kubernetes;
mod late_requests;
mod links;
mod lost_tails;
mod platforms;
mod power_cuts;
mod queues;
mod quickstarts;
mod released;
mod request_faults;
mod security;
mod takeover;
mod tiering;
