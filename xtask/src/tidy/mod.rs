//! `cargo xtask tidy`: checks the dependencies between crates, that pure code is pure, that nodes use `env`, that only
//! `net` has sockets, that only `platform` modules depend on the operating system,
//! the sizes of files and functions, that shipped code has no stubs, that every
//! test is run, that standard terms are used, and that the patches in `tests/bugs` still apply.

mod dependencies;
mod environment;
mod names;
mod platforms;
mod purity;
mod shipped;
mod sizes;
mod sockets;
mod source;
mod terms;
mod unrun_tests;

use std::path::Path;
use std::process::ExitCode;

use source::SourceFile;

/// Runs every check and prints each finding on its own line.
pub fn run(root: &Path) -> ExitCode {
    let files = match SourceFile::load_all(root) {
        Ok(files) => files,
        Err(error) => {
            eprintln!("tidy: cannot read the sources below {}: {error}", root.display());
            return ExitCode::FAILURE;
        }
    };
    let mut findings =
        dependencies::check(root).unwrap_or_else(|error| vec![format!("cannot check the crate table: {error}")]);
    findings.extend(purity::check(&files));
    findings.extend(environment::check(&files));
    findings.extend(sockets::check(&files));
    findings.extend(platforms::check(&files));
    findings.extend(sizes::check(&files));
    findings.extend(names::check(&files));
    findings.extend(shipped::check(&files));
    findings.extend(unrun_tests::check(&files));
    findings.extend(unrun_tests::check_disabled(root, &files));
    findings.extend(terms::check(root).unwrap_or_else(|error| vec![error]));
    // A test checks this too, but even a changed comment can break a patch, and nobody runs all
    // tests after that.
    findings.extend(crate::bugs::check().err());
    for finding in &findings {
        eprintln!("{finding}");
    }
    if findings.is_empty() {
        println!("tidy: {} files, no findings", files.len());
        ExitCode::SUCCESS
    } else {
        eprintln!("tidy: {} findings", findings.len());
        ExitCode::FAILURE
    }
}
