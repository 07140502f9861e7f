//! Runs the product's code in the simulator, with a simulated scheduler, network and disk. A seed
//! determines each run.

mod changelog;
mod durability;
mod failover;
mod late_requests;
mod old_data;
mod queues;
mod reconfiguration;
mod replication;
mod seeds;
mod slow_nodes;
mod tiering;
