//! Controllers with real sockets, threads and disks in one process. Everything waits on conditions.

mod brokers;
mod cluster;
mod distance;
mod failover;
mod formation;
mod rollback;
mod untrusted_clients;
mod voters;
