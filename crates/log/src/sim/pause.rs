use std::fmt;

/// A pause of the disk before the change with the number `at`.
pub(super) struct Pause {
    pub(super) at: u64,
    pub(super) meanwhile: Box<dyn FnOnce() + Send>,
}

impl fmt::Debug for Pause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a pause at change {}", self.at)
    }
}
