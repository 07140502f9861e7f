//! Lists the tests of the test programs. The reason in a test's `#[ignore]` says which command runs
//! it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;

use crate::cargo::TestProgram;
use crate::root::root;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// No `#[ignore]`, or `#[ignore = "slow"]`, which only plain `cargo test` leaves out.
    OnlyRust,
    /// `#[ignore = "needs …"]`.
    Rest,
    /// `#[ignore = "long: …"]`.
    Long,
    /// `#[ignore = "run by …"]`: a campaign, or a part of another test.
    RunByOthers,
}

/// A command that passes or fails.
#[derive(Debug, Clone)]
pub struct Test {
    /// The package and the test's path in it, such as `log/conformance::epochs::survive`.
    pub name: String,
    pub tier: Tier,
    /// The reason in its `#[ignore]`.
    pub reason: String,
    pub program: PathBuf,
    pub arguments: Vec<String>,
    pub directory: PathBuf,
}

/// # Errors
/// A program cannot be run, or the reason in a test's `#[ignore]` fits no [`Tier`].
pub fn list(programs: &[TestProgram]) -> Result<Vec<Test>, String> {
    let mut tests = Vec::new();
    for program in programs {
        let names = |flags: &[&str]| {
            let listed = output(program, &[&["--list", "--format=terse"], flags].concat())?;
            Ok::<Vec<String>, String>(listed.lines().filter_map(|l| l.strip_suffix(": test")).map(Into::into).collect())
        };
        let reasons = reasons(program, &names(&["--ignored"])?)?;
        for path in names(&[])? {
            let name = format!("{}/{path}", program.package);
            let reason = reasons.get(&path);
            let tier = tier(reason.map(String::as_str)).ok_or_else(|| {
                format!(
                    "no command runs {name}: the reason in its #[ignore] must be `slow`, or start with `needs`, \
                     `long:` or `run by`"
                )
            })?;
            let arguments = ["--include-ignored", "--nocapture", "--exact", &path].map(str::to_owned).to_vec();
            let (reason, directory) = (reason.cloned().unwrap_or_default(), program.directory.clone());
            tests.push(Test { name, tier, reason, program: program.path.clone(), arguments, directory });
        }
    }
    Ok(tests)
}

/// `cargo xtask conformance --LIST`, as one test.
pub fn kafkas_own_tests(list: &str, tier: Tier) -> Result<Test, String> {
    Ok(Test {
        name: format!("conformance/{list}"),
        tier,
        reason: "needs Java and network namespaces".to_owned(),
        program: std::env::current_exe().map_err(|error| format!("this program has no path: {error}"))?,
        arguments: vec!["conformance".to_owned(), format!("--{list}")],
        directory: root(),
    })
}

fn tier(reason: Option<&str>) -> Option<Tier> {
    match reason {
        None | Some("slow") => Some(Tier::OnlyRust),
        Some(reason) if reason.starts_with("needs ") => Some(Tier::Rest),
        Some(reason) if reason.starts_with("long: ") => Some(Tier::Long),
        Some(reason) if reason.starts_with("run by ") => Some(Tier::RunByOthers),
        Some(_) => None,
    }
}

/// A test program prints the reason of an ignored test only when it is asked to run it.
fn reasons(program: &TestProgram, ignored: &[String]) -> Result<BTreeMap<String, String>, String> {
    if ignored.is_empty() {
        return Ok(BTreeMap::new());
    }
    let arguments: Vec<&str> = ["--exact"].into_iter().chain(ignored.iter().map(String::as_str)).collect();
    let printed = output(program, &arguments)?;
    let reason = |path: &String| {
        let start = format!("test {path} ... ignored, ");
        (path.clone(), printed.lines().find_map(|line| line.strip_prefix(&start)).unwrap_or_default().to_owned())
    };
    Ok(ignored.iter().map(reason).collect())
}

fn output(program: &TestProgram, arguments: &[&str]) -> Result<String, String> {
    match Command::new(&program.path).args(arguments).output() {
        Ok(output) if output.status.success() => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => Err(format!("{} {arguments:?} ended with {}", program.path.display(), output.status)),
        Err(error) => Err(format!("{}: {error}", program.path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_no_command_runs_has_no_tier() {
        assert_eq!([tier(None), tier(Some("slow"))], [Some(Tier::OnlyRust); 2]);
        assert_eq!(tier(Some("needs root")), Some(Tier::Rest));
        assert_eq!([tier(Some("")), tier(Some("flaky"))], [None, None]);
    }
}
