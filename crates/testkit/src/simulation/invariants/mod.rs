//! The rules that must hold after every step, one in each file. [`Observer`] finds what a step has
//! changed and checks them.

mod coordinators;
mod logs;
mod metadata;
mod observer;
mod violation;

pub(crate) use coordinators::groups::{LoggedCommit, OFFSETS_TOPIC};
pub(crate) use coordinators::member_data::{assigned, assignment, commit_text};
pub(crate) use coordinators::share_states::SHARE_STATE_TOPIC;
pub(crate) use coordinators::transactions::TRANSACTIONS_TOPIC;
pub(crate) use logs::log_starts::DeletionEvent;
pub(crate) use logs::one_leader::ONE_LEADER;
pub(crate) use logs::remote_logs::BUCKET_RULES;
pub(crate) use logs::truth::known_by;
pub(crate) use metadata::image_rules::is_leaderless_for_good;
pub(crate) use observer::{Observer, Rollback};
pub use violation::{Checked, Violation};

// For the tests of the invariants themselves.
pub use logs::compaction::{check as check_compaction, records_of};
pub use logs::log_starts::LogStarts;
pub use logs::marker::LoggedMarker;
pub use logs::marker_epochs::MarkerEpochs;
pub use logs::truth::{BatchMark, Truth};
