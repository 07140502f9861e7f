//! The table of conditions. A row is `CONSTANT = Severity "name" "title" { fields }`, with the fields of [`Kind`].
//!
//! A kind fails the check if applications are failing or data is at risk now. It is a warning if that will happen, or
//! if a protection is missing. Names are stable, and so are the lines of released kinds.

/// Defines the rows of one section, and lists them in `KINDS`.
macro_rules! kinds {
    ($($id:ident = $severity:ident $name:literal $title:literal { $($field:ident: $value:expr,)* })*) => {
        $(
            #[doc = $title]
            pub static $id: $crate::Kind = $crate::Kind {
                name: $name,
                severity: $crate::Severity::$severity,
                title: $title,
                $($field: $value,)*
                ..$crate::table::DEFAULTS
            };
        )*
        pub(super) static KINDS: &[&$crate::Kind] = &[$(&$id),*];
    };
}

mod applications;
mod checks;
mod cluster;
mod node;
mod storage;
#[cfg(test)]
mod tests;

pub use applications::*;
pub use checks::*;
pub use cluster::*;
pub use node::*;
pub use storage::*;

use crate::{Kind, Line, Severity};

const DEFAULTS: Kind = Kind {
    name: "",
    severity: Severity::Warning,
    title: "",
    line: Line::WARNING,
    remedy: "",
    page: "",
    causes: &[],
    affects_peers: false,
    shows_settings: false,
    category: "",
    alerts: &[],
};

/// The sections with their headings in the manual.
pub static SECTIONS: [(&str, &[&Kind]); 5] = [
    ("Brokers, quorum and replicas", cluster::KINDS),
    ("Disks, backups and object storage", storage::KINDS),
    ("Security, limits and settings", node::KINDS),
    ("Queues, groups and cluster links", applications::KINDS),
    ("Incomplete checks", checks::KINDS),
];

pub fn all() -> impl Iterator<Item = &'static Kind> {
    SECTIONS.iter().flat_map(|(_, kinds)| kinds.iter().copied())
}

pub fn find(name: &str) -> Option<&'static Kind> {
    all().find(|kind| kind.name == name)
}
