//! The HTTP proxy in clusters of processes.

mod consumers;
mod kills;
mod rig;
mod rights;
mod serving;
