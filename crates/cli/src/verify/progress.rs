use std::cell::{Cell, RefCell};

use raftsman_cli_support::output::count;

use crate::status_line::StatusLine;
use crate::units::size;

/// How much the brokers have read together.
#[derive(Default)]
pub struct Progress {
    /// Replicas and bytes.
    total: Cell<(usize, u64)>,
    done: Cell<(usize, u64)>,
    line: RefCell<StatusLine>,
}

impl Progress {
    pub fn expect(&self, replicas: usize, bytes: u64) {
        self.total.set((replicas, bytes));
    }

    pub fn add(&self, bytes: i64, is_complete: bool) {
        self.done.update(|(replicas, read)| (replicas + usize::from(is_complete), read + bytes.unsigned_abs()));
    }

    pub fn show(&self) {
        self.print(false);
    }

    pub fn end(&self) {
        self.print(true);
    }

    fn print(&self, is_last: bool) {
        let ((replicas, bytes), (complete, read)) = (self.total.get(), self.done.get());
        let mut line = format!("Progress: {complete} of {}", count(replicas, "replica"));
        if bytes > 0 {
            // Records that are written meanwhile are read too, and compacted logs are read again.
            line += &format!(", {} of {}", size(read), size(bytes.max(read)));
        }
        self.line.borrow_mut().update(line, is_last);
    }
}
