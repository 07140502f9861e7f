//! Finds panics and aborts of nodes. Whatever owns a process checks it when it is dropped, so a
//! crash fails the test whether or not the test looks.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::ExitStatus;

/// What Rust's runtime prints when it ends a thread or a process, and what `raftsman cluster` and
/// shells print about a child that has aborted.
const SIGNS: [&str; 7] = [
    "panicked at",
    "fatal runtime error",
    "memory allocation of",
    "(SIGABRT)",
    "(SIGSEGV)",
    " Aborted  ",
    " Segmentation fault  ",
];
/// sled panics on some corrupt files. The controller catches that, and handles it like other corruption.
const CORRUPT_STORE: &str = "it ends only opening the metadata store";
const LINES_SHOWN: usize = 12;

/// The lines of a process's output from its first crash on.
pub fn crash_in(output: &str) -> Option<String> {
    let lines = output.lines().filter(|line| !line.contains(CORRUPT_STORE));
    let lines = lines.skip_while(|line| !SIGNS.iter().any(|sign| line.contains(sign)));
    let lines: Vec<&str> = lines.take(LINES_SHOWN).collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

/// The first crash in the logs that `raftsman cluster` keeps below a directory.
pub fn crash_below(directory: &Path) -> Option<String> {
    std::fs::read_dir(directory).ok()?.flatten().find_map(|entry| match entry.file_type().ok()?.is_dir() {
        true => crash_below(&entry.path()),
        false if entry.file_name() == "raftsman.log" => crash_in(&read_text(&entry.path())),
        false => None,
    })
}

/// Whether a process was ended by a signal that no test sends.
pub(crate) fn is_crash(status: ExitStatus) -> bool {
    status.signal().is_some_and(|signal| ![libc::SIGKILL, libc::SIGTERM, libc::SIGINT].contains(&signal))
}

/// Fails the test, or adds the crash to the output of one that is failing already.
pub fn report_crash(who: &str, crash: &str) {
    match std::thread::panicking() {
        true => eprintln!("crashed: {who}\n{crash}"),
        false => panic!("crashed: {who}\n{crash}"),
    }
}

/// A file's text, which is empty if there is no such file.
pub(crate) fn read_text(path: &Path) -> String {
    String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default()).into_owned()
}
