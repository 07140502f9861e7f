//! The tests. Each runs one scenario with a few seeds.

mod disks;
mod old_data;
mod produce;
mod records;
