//! Keys and values that are a single big-endian number, as Kafka's serializers write them, or a binary UUID.

use serde::{Deserialize, Serialize};

use super::uuid;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Primitive {
    Integer,
    Long,
    Double,
    Uuid,
}

impl Primitive {
    /// The likely type of bytes that are not text.
    pub fn guess(bytes: &[u8]) -> Option<Self> {
        let is_binary = |character: char| character.is_control() && !matches!(character, '\t' | '\n' | '\r');
        let guess = match bytes.len() {
            4 => Self::Integer,
            // Few longs have the bits of a double of everyday size.
            8 if (1e-6..1e15).contains(&f64::from_be_bytes(bytes.try_into().ok()?).abs()) => Self::Double,
            8 => Self::Long,
            // The version and the variant.
            16 if matches!((bytes[6] >> 4, bytes[8] >> 6), (1..=8, 2)) => Self::Uuid,
            _ => return None,
        };
        str::from_utf8(bytes).ok().is_none_or(|text| text.contains(is_binary)).then_some(guess)
    }

    /// The value as JSON.
    pub fn decode(self, bytes: &[u8]) -> Result<String, String> {
        Ok(match self {
            Self::Integer => i32::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Long => i64::from_be_bytes(exactly(bytes)?).to_string(),
            Self::Double => match f64::from_be_bytes(exactly(bytes)?) {
                number if number.is_finite() => format!("{number:?}"),
                number => format!("\"{number}\"").replace("inf", "Infinity"),
            },
            Self::Uuid => format!("\"{}\"", uuid::show(exactly(bytes)?)),
        })
    }

    /// The text may be in quotes.
    pub fn encode(self, text: &str) -> Result<Vec<u8>, String> {
        let text = text.trim().trim_matches('"');
        let is_in_range = |number: &f64| number.is_finite() || text.ends_with(char::is_alphabetic);
        let (bytes, expected) = match self {
            Self::Integer => (text.parse().ok().map(i32::to_be_bytes).map(Vec::from), "an integer of 32 bits"),
            Self::Long => (text.parse().ok().map(i64::to_be_bytes).map(Vec::from), "an integer of 64 bits"),
            Self::Double => {
                (text.parse().ok().filter(is_in_range).map(f64::to_be_bytes).map(Vec::from), "a number such as 12.5")
            }
            Self::Uuid => (uuid::parse(text).map(Vec::from), uuid::EXPECTED),
        };
        bytes.ok_or_else(|| format!("expected {expected}, found \"{text:.60}\""))
    }
}

fn exactly<const N: usize>(bytes: &[u8]) -> Result<[u8; N], String> {
    bytes.try_into().map_err(|_| format!("the chosen format has {N} bytes, and the data has {}", bytes.len()))
}
