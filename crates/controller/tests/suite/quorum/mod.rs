//! Tests that run several controllers in one process, with real sockets, threads and disks. The tests wait for
//! conditions instead of sleeping for fixed times.

mod brokers;
mod cluster;
mod cuts;
mod distance;
mod failover;
mod formation;
mod rollback;
mod untrusted_clients;
mod voters;
