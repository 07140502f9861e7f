//! The tests. Each runs one scenario with a few seeds.

mod disks;
mod lasting_faults;
mod old_data;
mod produce;
mod records;
mod steering;
