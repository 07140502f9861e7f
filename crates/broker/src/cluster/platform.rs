//! Reads the kernel's boot id, which each operating system reports differently.

use std::io;
use std::process::Command;

use raftsman_env::process::{BootId, substitute};

/// Returns the kernel's boot id. An unchanged id means that the page cache survived a restart of the process, even an
/// unclean one. Returns an empty string if the system has no boot id, and every restart then counts as a reboot.
pub fn kernel_boot_id() -> String {
    let id = if let Some(BootId(simulated)) = substitute() {
        Ok(simulated)
    } else if cfg!(target_os = "linux") {
        std::fs::read_to_string("/proc/sys/kernel/random/boot_id")
    } else {
        output_of("/usr/sbin/sysctl", &["-n", "kern.bootsessionuuid"])
    };
    match id {
        Ok(id) => id.trim().to_owned(),
        Err(error) => {
            tracing::warn!("the kernel's boot id is not known: {error}");
            String::new()
        }
    }
}

fn output_of(program: &str, arguments: &[&str]) -> io::Result<String> {
    let output = Command::new(program).args(arguments).output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!("{program} failed: {}", String::from_utf8_lossy(&output.stderr).trim())));
    }
    String::from_utf8(output.stdout).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of a failed command must not become the boot id. That output would be the same after a reboot, so the
    /// reboot would go undetected.
    #[test]
    fn only_a_successful_command_provides_the_portable_boot_id() {
        assert_eq!(output_of("sh", &["-c", "echo id; echo warning >&2"]).unwrap(), "id\n");
        assert!(output_of("sh", &["-c", "echo unknown oid; exit 1"]).is_err());
    }
}
