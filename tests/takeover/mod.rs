//! Raftsman takes over real clusters of Apache Kafka and gives them back, while the same Java
//! clients keep running.
//!
//! Reading order: `cases` (the list), `scenario` (the steps and what they check), `nodes` (the
//! cluster), `clients` (the process whose code is in `clients/*.java`).

mod cases;
mod clients;
mod layout;
mod nodes;
mod scenario;
