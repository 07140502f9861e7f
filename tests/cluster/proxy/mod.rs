//! The HTTP proxy in clusters of processes.

mod kills;
mod rig;
mod rights;
mod serving;
