//! The tests. Each runs one scenario with a few seeds.

mod records;
