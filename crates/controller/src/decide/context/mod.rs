//! The types that all decisions share: the context that they read, the draft that they write, and
//! request errors.

mod controllers;
mod decision_context;
mod draft;
mod fitness;
mod forecast;
mod rejection;
mod reports;
mod settings;
mod standing;

pub use controllers::Controllers;
pub(super) use controllers::unsupported;
pub use decision_context::{DecisionContext, Liveness};
pub(super) use draft::{Decision, Draft};
pub use fitness::Fitness;
pub use forecast::MemoryReports;
pub use rejection::{BrokerReference, RequestError};
pub(super) use rejection::{check_not_mirrored, check_sender, rejection};
pub use reports::{BrokerReports, ReportedLog};
pub use settings::{ClusterSettings, TokenSettings};
pub(super) use standing::{Handicap, Motive, Standing};
