//! One run of `raftsman health --json`.

use std::fmt;
use std::process::Command;

use raftsman_testkit::{Access, Identity, crash_in, raftsman_binary, report_crash};
use serde_json::Value;

pub struct Check {
    /// Whether the exit code was 0.
    pub passed: bool,
    pub findings: Vec<Finding>,
    /// Why the check could not run.
    pub error: Option<String>,
}

pub struct Finding {
    /// The name of a row in the table of conditions.
    pub condition: String,
    pub severity: String,
    pub has_remedy: bool,
    details: String,
}

impl Check {
    /// # Panics
    /// The command prints no JSON, or its `ok` contradicts its exit code.
    pub fn run(access: &Access, flags: &[&str]) -> Check {
        let mut command = Command::new(raftsman_binary());
        command.args(["health", "--json", "--bootstrap-server", &access.servers]).args(flags);
        let properties = tempfile::NamedTempFile::new().expect("a temporary file can be made");
        if access.identity != Identity::default() {
            std::fs::write(&properties, access.identity.properties()).expect("the file can be written");
            command.arg("--command-config").arg(properties.path());
        }
        let output = command.output().expect("the command starts");
        let errors = String::from_utf8_lossy(&output.stderr);
        if let Some(crash) = crash_in(&errors) {
            report_crash("health", &crash);
        }
        let json: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {errors}"));
        assert_eq!(json["ok"], output.status.success(), "`ok` agrees with the exit code: {json}");
        Check::from_json(&json)
    }

    pub fn from_json(json: &Value) -> Check {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let finding = |finding: &Value| Finding {
            condition: text(&finding["condition"]),
            severity: text(&finding["severity"]),
            has_remedy: !text(&finding["remedy"]).is_empty(),
            details: finding["details"].to_string(),
        };
        Check {
            passed: json["ok"] == true,
            findings: json["findings"].as_array().into_iter().flatten().map(finding).collect(),
            error: json["error"].as_str().map(str::to_owned),
        }
    }

    pub fn conditions(&self) -> Vec<&str> {
        self.findings.iter().map(|finding| finding.condition.as_str()).collect()
    }
}

impl Finding {
    pub fn fails_the_check(&self) -> bool {
        ["problem", "critical"].contains(&self.severity.as_str())
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "health {} {}", if self.passed { "passed" } else { "failed" }, self.error.as_deref().unwrap_or(""))?;
        self.findings.iter().try_for_each(|Finding { condition, severity, has_remedy, details }| {
            write!(f, "\n  {condition} ({severity}{}): {details}", if *has_remedy { ", remedy" } else { "" })
        })
    }
}
