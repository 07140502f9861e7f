//! The types that all decisions share: the context that they read, the draft that they write, and
//! request errors.

mod controllers;
mod decision_context;
mod draft;
mod refusal;
mod reports;
mod settings;

pub use controllers::Controllers;
pub(super) use controllers::unsupported;
pub use decision_context::{DecisionContext, Liveness};
pub(super) use draft::{Decision, Draft};
pub use refusal::{BrokerReference, RequestError};
pub(super) use refusal::{check_not_mirrored, check_sender, refusal};
pub use reports::{BrokerReports, ReportedLog};
pub use settings::{ClusterSettings, TokenSettings};
