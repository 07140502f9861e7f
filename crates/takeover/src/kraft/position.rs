use std::fmt;

const SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// The end of a metadata log. Of two logs, the one with the greater position has everything that was committed in
/// either.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The epoch or term of the last entry.
    pub epoch: i64,
    pub end_offset: i64,
}

impl Position {
    /// The end of the snapshot with this file name. `None` for other files.
    pub fn of_snapshot(file_name: &str) -> Option<Position> {
        let (end_offset, epoch) = file_name.strip_suffix(SNAPSHOT_SUFFIX)?.split_once('-')?;
        let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let position = Position { epoch: epoch.parse::<i32>().ok()?.into(), end_offset: end_offset.parse().ok()? };
        (is_number(end_offset) && is_number(epoch)).then_some(position)
    }

    pub fn snapshot_name(self) -> String {
        format!("{:020}-{:010}{SNAPSHOT_SUFFIX}", self.end_offset, self.epoch)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {} in epoch {}", self.end_offset, self.epoch)
    }
}
