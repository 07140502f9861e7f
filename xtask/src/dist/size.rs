//! Limits the machine code of a release build. Build time is roughly proportional to it.

use std::path::Path;

/// The budget for the `.text` section of the static binary for x86-64, as stated in `docs/performance.md`.
pub(super) const MAX_TEXT_BYTES: u64 = 35_000_000;

/// # Errors
/// The binary's `.text` section exceeds the budget or cannot be measured.
pub(super) fn check(program: &Path, max_bytes: u64) -> Result<(), String> {
    let name = program.to_string_lossy();
    let sections = super::printed(Path::new("size"), &["-A", &name])
        .map_err(|error| format!("cannot measure {name} with `size` from binutils: {error}"))?;
    let bytes: u64 = String::from_utf8_lossy(&sections)
        .lines()
        .find_map(|line| line.strip_prefix(".text ")?.split_whitespace().next()?.parse().ok())
        .ok_or_else(|| format!("{name} has no .text section"))?;
    if bytes > max_bytes {
        return Err(format!(
            ".text has {bytes} bytes, over the budget of {max_bytes}; see Build time in CONTRIBUTING.md"
        ));
    }
    println!(".text: {bytes} of at most {max_bytes} bytes");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_binary_within_the_budget_passes() {
        let program = std::env::current_exe().unwrap();
        check(&program, program.metadata().unwrap().len()).unwrap();
        assert!(check(&program, 100_000).unwrap_err().contains("over the budget of 100000"));
        assert!(check(&crate::root::root().join("Cargo.toml"), u64::MAX).unwrap_err().contains("cannot measure"));
    }
}
