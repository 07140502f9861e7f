//! The tests. Each runs one scenario with a few seeds.

mod cleanup;
mod coordinators;
mod disks;
mod first_start;
mod healing;
mod lasting_faults;
mod late_requests;
mod mixed;
mod old_data;
mod produce;
mod steering;
mod tiering;
mod topic_changes;
