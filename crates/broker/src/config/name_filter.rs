use raftsman_metadata::NamePattern;

/// Selects groups or topics by name. The default selects all.
#[derive(Debug, Clone, Default)]
pub struct NameFilter {
    pub include: Option<NamePattern>,
    /// Takes precedence over `include`.
    pub exclude: Option<NamePattern>,
}

impl NameFilter {
    pub fn matches(&self, name: &str) -> bool {
        self.include.as_ref().is_none_or(|pattern| pattern.matches(name))
            && !self.exclude.as_ref().is_some_and(|pattern| pattern.matches(name))
    }
}
