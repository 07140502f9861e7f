/// What an operator has to know before a migration or a rollback. Each text is one sentence, and includes the remedy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// Problems that block the migration or rollback. Nothing is changed while any of them exists.
    pub obstacles: Vec<String>,
    /// Settings and data that the migration drops or ignores.
    pub losses: Vec<String>,
}

/// How many names a sentence lists.
pub(crate) const MAX_NAMED: usize = 5;

impl Findings {
    pub fn extend(&mut self, other: Findings) {
        self.obstacles.extend(other.obstacles);
        self.losses.extend(other.losses);
    }

    /// The obstacles in one line, if there are any.
    pub fn rejection(&self) -> Option<String> {
        (!self.obstacles.is_empty()).then(|| self.obstacles.join(". "))
    }
}
