use std::fmt;
use std::io::{self, ErrorKind, Write, stderr, stdout};

use raftsman_types::plural;

/// Prints a line like `println!`, but does not panic if the pipe is closed, for example by `head`:
/// the command's work and exit code still count.
#[macro_export]
macro_rules! say {
    ($($text:tt)*) => {
        $crate::output::say_line(format_args!($($text)*))
    };
}

/// Prints a line to standard error like `eprintln!`, but does not panic if it is closed.
#[macro_export]
macro_rules! complain {
    ($($text:tt)*) => {
        $crate::output::complain_line(format_args!($($text)*))
    };
}

pub use {complain, say};

/// The function behind [`say`]. Errors other than a closed pipe are reported on standard error.
pub fn say_line(text: fmt::Arguments<'_>) {
    if let Err(error) = unless_closed(writeln!(stdout().lock(), "{text}")) {
        complain!("cannot write to standard output: {error}");
    }
}

/// The function behind [`complain`]. Errors are ignored, because there is nowhere to report them.
pub fn complain_line(text: fmt::Arguments<'_>) {
    let _ = writeln!(stderr().lock(), "{text}");
}

/// Returns the result of a write, but treats a closed pipe as success.
pub fn unless_closed(written: io::Result<()>) -> io::Result<()> {
    written.or_else(|error| if error.kind() == ErrorKind::BrokenPipe { Ok(()) } else { Err(error) })
}

/// `1 replica`, `2 replicas`.
pub fn count(number: usize, what: &str) -> String {
    format!("{number} {what}{}", plural(number))
}

/// How the user calls this program.
pub fn program() -> String {
    std::env::args().next().unwrap_or_else(|| "raftsman".to_owned())
}
