//! Limits the work of a validation or a compatibility check.

/// Why a check ended without a result.
pub(super) struct GaveUp(pub String);

/// The work that a check may still do. A step is about one schema applied to one value.
#[derive(Default)]
pub(super) struct Budget(pub usize);

impl Budget {
    /// How many bytes can be compared or copied in a step.
    pub(super) const BYTES_PER_STEP: usize = 32;

    pub(super) fn spend(&mut self, steps: usize) -> Result<(), GaveUp> {
        let left = self.0.checked_sub(steps);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or_else(|| GaveUp("it takes too many steps".to_owned()))
    }

    pub(super) fn spend_bytes(&mut self, bytes: usize) -> Result<(), GaveUp> {
        self.spend(1 + bytes / Self::BYTES_PER_STEP)
    }
}
