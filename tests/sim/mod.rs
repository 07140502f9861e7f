//! Runs the product's code in the simulator, with a simulated scheduler, network and disk. A seed
//! determines each run.

mod reconfiguration;
mod seeds;
mod tiering;
