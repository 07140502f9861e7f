//! The types that settings have, and how each is read from text.

mod cordoned;
mod share_begin;
mod throttle;
mod words;

use std::str::FromStr;

pub use cordoned::CordonedLogDirs;
use raftsman_types::PreferredRacks;
pub use share_begin::ShareBegin;
pub use throttle::ThrottledReplicas;
pub use words::{CleanupPolicy, Durability, TimestampType};

use crate::syntax::elements;

/// The elements of a comma-separated list.
pub type List = Vec<String>;

/// How values are written. The type of a row and its allowed values must have the same shape.
#[derive(Debug, Clone, Copy)]
pub enum Shape {
    Boolean,
    Short,
    Int,
    Long,
    Double,
    Text,
    List,
}

/// A type that a setting can have.
pub trait Value: Sized {
    const SHAPE: Shape;

    /// Parses a trimmed text.
    fn from_text(text: &str) -> Option<Self>;
}

/// A number type in which a component may keep a setting of type `T`. Kafka's numbers are all signed, and some are
/// wider than what they count, so a value may still not fit.
pub trait Holds<T>: FromStr {}

macro_rules! numbers {
    ($($type:ty: $shape:ident, held by $($holder:ty),+;)*) => {$(
        impl Value for $type {
            const SHAPE: Shape = Shape::$shape;

            fn from_text(text: &str) -> Option<$type> {
                text.parse().ok()
            }
        }
        $(impl Holds<$type> for $holder {})+
    )*};
}

numbers! {
    i16: Short, held by i16, i32, i64;
    i32: Int, held by i16, i32, u32, i64, u64, usize;
    i64: Long, held by i64, u64, usize;
    f64: Double, held by f64;
}

impl Value for bool {
    const SHAPE: Shape = Shape::Boolean;

    fn from_text(text: &str) -> Option<bool> {
        text.to_ascii_lowercase().parse().ok()
    }
}

impl Value for String {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<String> {
        Some(text.to_owned())
    }
}

impl Value for List {
    const SHAPE: Shape = Shape::List;

    fn from_text(text: &str) -> Option<List> {
        Some(elements(text).map(str::to_owned).collect())
    }
}

impl Value for PreferredRacks {
    const SHAPE: Shape = Shape::List;

    fn from_text(text: &str) -> Option<PreferredRacks> {
        Some(PreferredRacks::parse(text))
    }
}
