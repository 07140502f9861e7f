//! Prints values as Kafka's tool does: JSON with Kafka's field order and Jackson's formatting.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use raftsman_protocol::Value;

/// Displays a value as JSON.
pub struct Json<'a>(pub &'a Value);

impl fmt::Display for Json<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Null => f.write_str("null"),
            Value::Bool(value) => write!(f, "{value}"),
            Value::Number(value) => write!(f, "{value}"),
            Value::Float(value) if value.is_finite() => f.write_str(&java_float(*value)),
            Value::Float(value) => quoted(f, &java_float(*value)),
            Value::Uuid(id) => write!(f, "\"{id}\""),
            Value::Text(text) => quoted(f, text),
            Value::Bytes(bytes) => quoted(f, &STANDARD.encode(bytes)),
            Value::List(items) => {
                f.write_str("[")?;
                for (i, item) in items.iter().enumerate() {
                    write!(f, "{}{}", if i == 0 { "" } else { "," }, Json(item))?;
                }
                f.write_str("]")
            }
            Value::Struct(fields) => {
                f.write_str("{")?;
                for (i, (name, value)) in fields.iter().enumerate() {
                    write!(f, r#"{}"{name}":{}"#, if i == 0 { "" } else { "," }, Json(value))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Writes a string with Jackson's escapes, whose hexadecimal digits are upper case.
fn quoted(f: &mut fmt::Formatter<'_>, text: &str) -> fmt::Result {
    f.write_str("\"")?;
    for c in text.chars() {
        match c {
            '"' => f.write_str("\\\""),
            '\\' => f.write_str("\\\\"),
            '\n' => f.write_str("\\n"),
            '\r' => f.write_str("\\r"),
            '\t' => f.write_str("\\t"),
            '\u{8}' => f.write_str("\\b"),
            '\u{c}' => f.write_str("\\f"),
            '\0'..='\u{1f}' => write!(f, "\\u{:04X}", c as u32),
            _ => write!(f, "{c}"),
        }?;
    }
    f.write_str("\"")
}

/// Formats a number like Java's `Double.toString` and `Float.toString`.
pub fn java_float<T: Copy + Into<f64> + fmt::Debug + fmt::UpperExp>(value: T) -> String {
    let wide: f64 = value.into();
    match wide.abs() {
        size if size.is_nan() => "NaN".to_owned(),
        f64::INFINITY => format!("{}Infinity", if wide < 0.0 { "-" } else { "" }),
        size if size == 0.0 || (1e-3..1e7).contains(&size) => format!("{value:?}"),
        _ => {
            let text = format!("{value:E}");
            let (digits, exponent) = text.split_once('E').unwrap_or((&text, "0"));
            format!("{digits}{}E{exponent}", if digits.contains('.') { "" } else { ".0" })
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raftsman_protocol::Str;

    use super::*;

    #[test]
    fn values_are_spelled_as_jackson_does() {
        for (value, spelled) in [
            (Value::Text(Str::from("a\"\\\n\u{1f}é/")), "\"a\\\"\\\\\\n\\u001Fé/\""),
            (Value::Float(1.0), "1.0"),
            (Value::Float(-1234.5), "-1234.5"),
            (Value::Float(1e7), "1.0E7"),
            (Value::Float(1.5e-4), "1.5E-4"),
            (Value::Float(f64::NEG_INFINITY), "\"-Infinity\""),
            (Value::Bytes(Bytes::from_static(&[255, 254, 1, 2])), "\"//4BAg==\""),
            (
                Value::Struct(vec![("b", Value::Null), ("a", Value::List(vec![Value::Number(1), Value::Bool(true)]))]),
                r#"{"b":null,"a":[1,true]}"#,
            ),
        ] {
            assert_eq!(Json(&value).to_string(), spelled);
        }
    }
}
