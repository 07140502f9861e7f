//! Tests of the table of settings through its public interface.

mod configuration_page;
mod table;
