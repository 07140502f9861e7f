//! Clusters of real `raftsman` processes on loopback addresses: how they form, hostile requests,
//! starts that must fail, killed nodes, failed and lost disks, and metrics.

mod all_killed;
pub mod apply;
pub mod backup;
mod bad_input;
mod bad_start;
mod balance;
mod copies;
#[cfg(target_env = "gnu")]
mod counts;
mod dashboard;
mod default_replication;
mod failed_directories;
mod file_modes;
mod formation;
pub mod full_disk;
mod identity;
mod incident_log;
mod late_brokers;
mod log_dirs;
pub mod metrics;
mod mistakes;
mod operating;
mod operations;
mod overload;
mod packages;
pub mod proxy;
pub mod registry;
mod schemas;
pub mod short_records;
mod silent_failure;
mod slow_clients;
mod stale_replicas;
mod takeover;
mod temporary;
mod undelete;
mod unmounted;
mod voters;
mod wiped;
pub mod wire;
mod without_controllers;
mod working_day;
