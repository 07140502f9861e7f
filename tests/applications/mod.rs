//! Stages the incidents of applications with real clients. One command has to name the client, its host and the cause.

mod console;
mod groups;
mod new_groups;
mod producers;
mod rig;
