use super::kind::ConfigKind;
use crate::syntax::elements;

impl ConfigKind {
    /// The value in the form in which Kafka returns it: `007` becomes `7`, `TRUE` becomes `true`,
    /// and lists lose their spaces. A text that is not a value of this kind stays as it is.
    pub fn canonical(self, value: &str) -> String {
        let value = value.trim();
        let number = |text: Option<String>| text.unwrap_or_else(|| value.to_owned());
        match self {
            ConfigKind::Boolean => value.to_ascii_lowercase(),
            ConfigKind::Short { .. } | ConfigKind::Int { .. } | ConfigKind::IntOr { .. } | ConfigKind::Long { .. } => {
                number(value.parse::<i64>().ok().map(|number| number.to_string()))
            }
            ConfigKind::Double { .. } => number(value.parse().ok().map(java_double_to_string)),
            ConfigKind::List | ConfigKind::ListOf(_) | ConfigKind::ThrottledReplicas => {
                elements(value).collect::<Vec<_>>().join(",")
            }
            ConfigKind::Text
            | ConfigKind::HostLimits
            | ConfigKind::Class
            | ConfigKind::Password
            | ConfigKind::OneOf(_)
            | ConfigKind::OneOfAnyCase(_) => value.to_owned(),
        }
    }
}

/// Formats a number as Java's `Double.toString`: always with a decimal point, and with an exponent
/// if it is below a thousandth or at least ten million.
fn java_double_to_string(number: f64) -> String {
    let magnitude = number.abs();
    if magnitude == 0.0 || (1e-3..1e7).contains(&magnitude) || !number.is_finite() {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}

#[cfg(test)]
mod tests {
    use crate::ConfigKey;

    #[test]
    fn values_are_returned_in_kafkas_form() {
        for (name, typed, written) in [
            ("num.partitions", " 007 ", "7"),
            ("num.partitions", "+7", "7"),
            ("log.retention.ms", "-1", "-1"),
            ("auto.create.topics.enable", "TRUE", "true"),
            ("log.cleaner.min.cleanable.ratio", ".50", "0.5"),
            ("log.cleaner.min.cleanable.ratio", "1", "1.0"),
            ("log.cleaner.min.cleanable.ratio", "0.00025", "2.5E-4"),
            ("log.cleaner.io.max.bytes.per.second", "10000000", "1.0E7"),
            ("log.cleaner.io.max.bytes.per.second", "12345678.5", "1.23456785E7"),
            ("log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", "1.7976931348623157E308"),
            ("log.cleanup.policy", "compact , delete,", "compact,delete"),
            ("broker.rack", " a b ", "a b"),
            ("num.partitions", "many", "many"),
        ] {
            let key = ConfigKey::of_node(name).expect("a setting of nodes");
            assert_eq!(key.kind.canonical(typed), written, "{name}={typed}");
        }
    }
}
