//! A row of the table of conditions.

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// No application is harmed yet, or a protection is missing. A warning never blocks a rolling restart.
    Warning,
    /// A part of the cluster was not checked.
    Unknown,
    /// Fails the check: data is at risk, or some applications are failing.
    Problem,
    /// Fails the check: clients have an outage.
    Critical,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Severity::Warning => "warning",
            Severity::Unknown => "unknown",
            Severity::Problem => "problem",
            Severity::Critical => "critical",
        }
    }

    pub fn fails(self) -> bool {
        self >= Severity::Problem
    }
}

/// How `raftsman health` prints the messages of a kind. Scripts parse these lines, so a released form never changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Line {
    /// A line `LABEL: MESSAGE` for each message.
    Each(&'static str),
    /// One line `LABEL: MESSAGE, MESSAGE`.
    Joined(&'static str),
    /// Like `Each`, but the label is also a part of the details in JSON and in the console.
    Labelled(&'static str),
    /// Like [`Line::WARNING`], for messages that already say what to do. No line with the remedy follows.
    Advice,
    /// No line of its own, because the report's summary shows it as this text. Empty if only the console has the kind.
    Summary(&'static str),
}

impl Line {
    pub const WARNING: Line = Line::Each("Warning");

    pub fn label(self) -> &'static str {
        match self {
            Line::Each(label) | Line::Joined(label) | Line::Labelled(label) | Line::Summary(label) => label,
            Line::Advice => Line::WARNING.label(),
        }
    }
}

/// One kind of thing that can be wrong.
pub struct Kind {
    /// The stable name in JSON, in requests and in the metric.
    pub name: &'static str,
    pub severity: Severity,
    pub title: &'static str,
    pub line: Line,
    /// What to do, without a final period. Text in backticks is a command or a setting.
    pub remedy: &'static str,
    /// The manual's section with the details, as `PAGE#SECTION`.
    pub page: &'static str,
    /// The kinds that this one can cause directly.
    pub causes: &'static [&'static Kind],
    /// Whether it has these consequences on other nodes too.
    pub affects_peers: bool,
    /// Whether its messages show settings or quotas, which needs DescribeConfigs on the cluster.
    pub shows_settings: bool,
    /// The member `kind` of the JSON, for a row that shares it with others. Otherwise empty.
    pub category: &'static str,
    /// The alerts that are specific to this kind.
    pub alerts: &'static [&'static str],
}

impl Kind {
    /// The member `kind` of the JSON. Scripts rely on `advice` and `hidden` for what does not fail the check.
    pub fn category(&self) -> &'static str {
        match self.severity {
            _ if !self.category.is_empty() => self.category,
            Severity::Warning => "advice",
            Severity::Unknown => "hidden",
            Severity::Problem | Severity::Critical => self.name,
        }
    }

    /// The command that prints the manual's section.
    pub fn docs_command(&self) -> String {
        format!("raftsman docs {}", self.page.replace('#', " "))
    }

    /// Whether this kind can cause `other`, directly or through further kinds.
    pub fn explains(&self, other: &Kind) -> bool {
        self.causes.iter().any(|effect| *effect == other || effect.explains(other))
    }
}

impl PartialEq for Kind {
    fn eq(&self, other: &Kind) -> bool {
        self.name == other.name
    }
}

impl Eq for Kind {}

impl std::fmt::Debug for Kind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}
