//! Tests the broker's controller client, session and metadata stream against a scripted controller.

mod fake_controller;
mod requests;
mod session;
mod watch;
