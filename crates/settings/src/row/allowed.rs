use std::fmt::Display;

use super::kind::ConfigKind;

/// Larger bounds are those of the type and are not shown.
const MAX_SHOWN_BOUND: i64 = i64::MAX / 2;

impl ConfigKind {
    /// Describes the allowed values, for error messages.
    pub fn allowed(self) -> String {
        match self {
            ConfigKind::Boolean => "true or false".to_owned(),
            ConfigKind::Short { min, max } | ConfigKind::Int { min, max } | ConfigKind::Long { min, max } => {
                between("an integer", min, min < -MAX_SHOWN_BOUND, max, max > MAX_SHOWN_BOUND)
            }
            ConfigKind::IntOr { min, max, or } => format!("an integer from {min} to {max}, or {or}"),
            ConfigKind::Double { min, max } => between("a number", min, min == f64::MIN, max, max == f64::MAX),
            ConfigKind::Text | ConfigKind::Password => "any text".to_owned(),
            ConfigKind::Class => "a class name".to_owned(),
            ConfigKind::OneOf(words) | ConfigKind::OneOfAnyCase(words) => format!("one of {}", words.join(", ")),
            ConfigKind::List => "a comma-separated list".to_owned(),
            ConfigKind::ListOf(words) => format!("a list of {}", words.join(", ")),
            ConfigKind::HostLimits => "a list of host:count".to_owned(),
            ConfigKind::ThrottledReplicas => "* or a list of partition:broker".to_owned(),
        }
    }
}

fn between<T: Display>(what: &str, low: T, no_low: bool, high: T, no_high: bool) -> String {
    match (no_low, no_high) {
        (true, true) => what.to_owned(),
        (false, true) => format!("{what}, {low} or more"),
        (true, false) => format!("{what}, {high} or less"),
        (false, false) => format!("{what} from {low} to {high}"),
    }
}

#[cfg(test)]
mod tests {
    use super::ConfigKind::*;

    #[test]
    fn allowed_values_are_described_in_words() {
        for (kind, allowed) in [
            (Boolean, "true or false"),
            (Int { min: 1, max: i32::MAX as i64 }, "an integer from 1 to 2147483647"),
            (Long { min: 1, max: i64::MAX }, "an integer, 1 or more"),
            (Long { min: i64::MIN, max: i64::MAX }, "an integer"),
            (IntOr { min: 1, max: 9, or: -1 }, "an integer from 1 to 9, or -1"),
            (Double { min: 0.0, max: 1.0 }, "a number from 0 to 1"),
            (OneOf(&["a", "b"]), "one of a, b"),
            (ListOf(&["a", "b"]), "a list of a, b"),
        ] {
            assert_eq!(kind.allowed(), allowed);
        }
    }
}
