/// What an operator has to know before a cluster changes sides. Each text is one sentence with its
/// remedy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Findings {
    /// Nothing is changed while there is one of these.
    pub obstacles: Vec<String>,
    /// What will be left out, or will have no effect.
    pub losses: Vec<String>,
}

/// How many names a sentence lists.
const NAMED_MAX: usize = 5;

impl Findings {
    pub fn extend(&mut self, other: Findings) {
        self.obstacles.extend(other.obstacles);
        self.losses.extend(other.losses);
    }

    /// The obstacles in one line, if there are any.
    pub fn refusal(&self) -> Option<String> {
        (!self.obstacles.is_empty()).then(|| self.obstacles.join(". "))
    }
}

/// `a, b, c, d, e and 3 more`.
pub(crate) fn listed(names: impl IntoIterator<Item = impl ToString>) -> String {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(NAMED_MAX).map(|name| name.to_string()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
