//! A row of the table: its columns, the checks of a value, and the typed constant that names it.

mod allowed;
mod canonical;
mod handling;
mod key;
mod kind;
mod setting;

pub use handling::{Copied, Danger, Guard, Handling, Origin, Restored};
pub use key::{ConfigKey, ConfigUpdate, Synonym};
pub use kind::{ConfigKind, InvalidConfig};
pub use setting::{OfGroup, OfNode, OfSubscription, OfTopic, Setting};
