//! Detects that the metadata has diverged from an earlier state, as after a restore from a backup. A restore reuses
//! version numbers, so a state is identified by its version plus the last controller activation, just as a record is
//! identified by its offset plus its leader epoch.

use raftsman_types::{BrokerId, WallTime};

use crate::MetadataImage;
use crate::features::RAFTSMAN_METADATA_VERSION;

/// The maximum length of `MetadataImage::activations`. The oldest entries are dropped first.
const MAX_ACTIVATIONS: usize = 1000;

/// An entry in the history of active controllers: which controller took over, and when.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Activation {
    pub controller: BrokerId,
    /// The controller epoch, which is the `MetadataImage::version` that the activation created.
    pub epoch: u64,
    /// When the controller became active. An epoch can be reused after the metadata is restored from a backup, and the
    /// time tells such activations apart. `None` below `raftsman.metadata.version` 4.
    pub time: Option<WallTime>,
}

/// Identifies a state of the metadata, even if its version number was reused after a restore from a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MetadataPosition {
    pub version: u64,
    /// The last controller activation at or before `version`.
    pub activation: Activation,
}

/// Where a [`MetadataPosition`] is, relative to an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ancestry {
    /// The position is in the image's history, or is too old for the image to check.
    Contained,
    /// The position's version is above the image's, and no divergence is detectable up to the image's version.
    Ahead,
    /// The position is not in the image's history: the two have different controller activations at the same version.
    Diverged,
}

impl MetadataImage {
    /// Whether the finalized feature level lets the image keep a timestamped history of controller activations.
    pub fn remembers_activations(&self) -> bool {
        self.feature_level(RAFTSMAN_METADATA_VERSION) >= 4
    }

    pub(crate) fn remember_activation(&mut self, activation: Activation) {
        if self.remembers_activations() {
            self.activations.push_back(activation);
            if self.activations.len() > MAX_ACTIVATIONS {
                self.activations.pop_front();
            }
        }
    }

    /// Returns this image's version and latest controller activation, or `None` if no controller has been active yet.
    pub fn position(&self) -> Option<MetadataPosition> {
        Some(MetadataPosition { version: self.version, activation: self.activation_at(self.version)? })
    }

    /// Compares a position with this image's history.
    pub fn ancestry_of(&self, position: MetadataPosition) -> Ancestry {
        let common = position.version.min(self.version);
        let own = self.activation_at(common).filter(|_| common >= position.activation.epoch);
        match own {
            Some(own) if own != position.activation => Ancestry::Diverged,
            _ if position.version > self.version => Ancestry::Ahead,
            _ => Ancestry::Contained,
        }
    }

    fn activation_at(&self, version: u64) -> Option<Activation> {
        let latest = self.controller.map(|(controller, epoch)| Activation { controller, epoch, time: None });
        self.activations.iter().rev().copied().chain(latest).find(|activation| activation.epoch <= version)
    }
}

#[cfg(test)]
mod tests {
    use super::Ancestry::{Ahead, Contained, Diverged};
    use super::*;
    use crate::{MetadataEntry, MetadataRecord};

    /// Builds an image from one log entry per character of `entries`. A letter is an activation of controller 1, with a
    /// different timestamp for each letter. A dot is any other entry.
    fn image(level: i16, entries: &str) -> MetadataImage {
        let set_level = MetadataRecord::SetFeatureLevel { name: RAFTSMAN_METADATA_VERSION.into(), level };
        let mut image = MetadataImage::default();
        for entry in entries.bytes() {
            let time = image.remembers_activations().then_some(WallTime(entry.into()));
            let activate = MetadataRecord::Activate { controller: BrokerId(1), epoch: None, time };
            let record = if entry == b'.' { set_level.clone() } else { activate };
            image.replay(&MetadataEntry { base_version: image.version, records: vec![record] });
        }
        assert_eq!(MetadataImage::from_snapshot(image.version, image.to_records()), image);
        image
    }

    #[test]
    fn another_history_is_recognized_at_any_version() {
        for (seen, present, at_level_4, at_level_3) in [
            ("a..", "a..", Contained, Contained),
            ("a..b.", "a..b..c.d", Contained, Contained),
            ("a..b..", "a..b.", Ahead, Ahead),
            ("a..b..", "a.", Ahead, Ahead),
            ("a.....", "a..x", Diverged, Diverged),
            ("a.....", "a..x......", Diverged, Diverged),
            ("a...b.", "a..x......", Diverged, Diverged),
            ("a..b..", "a..x", Diverged, Ahead),
            ("a..b..", "a..x......", Diverged, Contained),
            ("a.....", "a..x.....y.", Diverged, Contained),
        ] {
            let ancestry = |level| image(level, present).ancestry_of(image(level, seen).position().unwrap());
            assert_eq!((ancestry(4), ancestry(3)), (at_level_4, at_level_3), "{seen} in {present}");
        }
    }

    #[test]
    fn an_evicted_activation_is_not_reported_as_divergence() {
        let present = image(4, &format!("a.b.{}", "c".repeat(MAX_ACTIVATIONS)));
        assert_eq!(present.activations.len(), MAX_ACTIVATIONS);
        assert_eq!(present.ancestry_of(image(4, "a.b.").position().unwrap()), Contained);
    }
}
