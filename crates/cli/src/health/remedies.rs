//! The remedies for findings. They come from the manual's table of findings, so the two cannot disagree.

use raftsman_health::{Finding, Severity};

/// The section with the table, as `raftsman docs` names it.
pub(super) const SECTION: &str = "troubleshooting health-findings";

/// The text of [`SECTION`]. A test in `raftsman-health` checks that it has a row for each kind of finding.
pub(super) struct Remedies(pub String);

impl Remedies {
    /// A kind can have several rows. Then those apply whose output occurs in the finding's details.
    pub(super) fn of(&self, finding: &Finding) -> String {
        // The details of a warning lack the label with which they are printed.
        let label = if finding.severity == Severity::Warning { "Warning" } else { "" };
        let printed = format!("{label}\n{}", finding.details.join("\n"));
        let mut rows = Vec::from_iter(self.0.lines().filter_map(|line| {
            let cells = Vec::from_iter(line.split('|').map(str::trim));
            let ["", output, kind, _risk, action, ""] = cells[..] else { return None };
            let mut outputs = output.split('`').skip(1).step_by(2);
            let occurs = outputs.any(|output| printed.contains(output));
            (kind.trim_matches('`') == finding.kind).then_some((occurs, action))
        }));
        if rows.iter().any(|(occurs, _)| *occurs) {
            rows.retain(|(occurs, _)| *occurs);
        }
        Vec::from_iter(rows.into_iter().map(|(_, action)| action)).join(". ").replace("**", "")
    }

    /// A line for each finding that does not already say what to do, as warnings and demotions do.
    pub(super) fn lines(&self, findings: &[Finding]) -> Vec<String> {
        let needs_remedy = |finding: &&Finding| {
            finding.severity > Severity::Warning && !finding.details.iter().any(|line| line.starts_with("Remedy:"))
        };
        findings.iter().filter(needs_remedy).map(|it| format!("Remedy: {}. {}", it.title, self.of(it))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_does_not_get_the_remedy_of_another_warning() {
        let table = "| `jobs` | `x` | Risk | Add workers |\n| `Warning` | `x` | Risk | Follow the line |";
        let details = vec!["replicas share a rack".to_owned()];
        let finding =
            Finding { kind: "x", severity: Severity::Warning, title: String::new(), details, is_from_metadata: false };
        assert_eq!(Remedies(table.to_owned()).of(&finding), "Follow the line");
    }

    #[test]
    fn a_finding_gets_the_remedy_of_its_own_row() {
        let table = "| `A`, `B` | `x` | Risk | **Stop** |\n| `C` | `x` | Risk | Wait |\n| `B` | `y` | Risk | Start |";
        for (severity, detail, expected) in [
            (Severity::Problem, "B: 1", &["Remedy: Title. Stop"][..]),
            (Severity::Unknown, "other", &["Remedy: Title. Stop. Wait"]),
            (Severity::Problem, "Remedy: its own", &[]),
            (Severity::Warning, "B: 1", &[]),
        ] {
            let details = vec![detail.to_owned()];
            let finding = Finding { kind: "x", severity, title: "Title".to_owned(), details, is_from_metadata: false };
            assert_eq!(Remedies(table.to_owned()).lines(&[finding]), expected);
        }
    }
}
