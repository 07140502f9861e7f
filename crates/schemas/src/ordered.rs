//! A JSON value that keeps the order of its keys and the spelling of its numbers.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

/// `Display` prints it without white space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Json {
    Null,
    Bool(bool),
    /// As it was written.
    Number(String),
    String(String),
    Array(Vec<Json>),
    /// A key that was written twice has its first place and its last value.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Arrays and objects may nest `max_depth` deep, and never more than 127. An error names its
    /// line and column.
    pub(crate) fn parse(text: &str, max_depth: usize) -> Result<Self, serde_json::Error> {
        let mut deserializer = serde_json::Deserializer::from_str(text);
        let json = Seed { numbers: &mut Numbers(text), depth: 0, max_depth }.deserialize(&mut deserializer)?;
        deserializer.end()?;
        Ok(json)
    }

    /// Takes time in proportion to the number of keys.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        let Self::Object(members) = self else { return None };
        members.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    /// The same value with the keys of all its objects in ascending order.
    pub(crate) fn sorted(&self) -> Self {
        match self {
            Self::Array(items) => Self::Array(items.iter().map(Self::sorted).collect()),
            Self::Object(members) => {
                let mut members: Vec<_> = members.iter().map(|(key, value)| (key.clone(), value.sorted())).collect();
                members.sort_by(|a, b| a.0.cmp(&b.0));
                Self::Object(members)
            }
            scalar => scalar.clone(),
        }
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Number(text) => f.write_str(text),
            Self::String(text) => write!(f, "{}", Quoted(text)),
            Self::Array(items) => {
                f.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if index == 0 { "" } else { "," })?;
                }
                f.write_str("]")
            }
            Self::Object(members) => {
                f.write_str("{")?;
                for (index, (key, value)) in members.iter().enumerate() {
                    write!(f, "{}{}:{value}", if index == 0 { "" } else { "," }, Quoted(key))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Prints a JSON string as Java's Jackson does: only quotes, backslashes and control characters
/// are escaped.
pub(crate) struct Quoted<'a>(pub(crate) &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("\"")?;
        let mut rest = self.0;
        while let Some(at) = rest.bytes().position(|byte| matches!(byte, b'"' | b'\\' | ..b' ')) {
            f.write_str(&rest[..at])?;
            match rest.as_bytes()[at] {
                b'"' => f.write_str("\\\""),
                b'\\' => f.write_str("\\\\"),
                b'\n' => f.write_str("\\n"),
                b'\r' => f.write_str("\\r"),
                b'\t' => f.write_str("\\t"),
                0x08 => f.write_str("\\b"),
                0x0c => f.write_str("\\f"),
                control => write!(f, "\\u{control:04X}"),
            }?;
            rest = &rest[at + 1..];
        }
        write!(f, "{rest}\"")
    }
}

/// The text after the last number that was parsed. `serde_json` rounds long numbers and does not
/// hand out their digits, so they are looked up here.
pub(crate) struct Numbers<'a>(pub &'a str);

impl<'a> Numbers<'a> {
    fn take(&mut self) -> Json {
        Json::Number(self.next_text().to_owned())
    }

    /// Empty after the last number.
    pub fn next_text(&mut self) -> &'a str {
        let (mut quoted, mut escaped) = (false, false);
        let start = self.0.bytes().position(|byte| {
            quoted ^= byte == b'"' && !escaped;
            escaped = byte == b'\\' && !escaped;
            !quoted && matches!(byte, b'-' | b'0'..=b'9')
        });
        let from = &self.0[start.unwrap_or(self.0.len())..];
        self.0 = from.trim_start_matches(|c| matches!(c, '0'..='9' | '-' | '+' | '.' | 'e' | 'E'));
        &from[..from.len() - self.0.len()]
    }
}

struct Seed<'a, 'text> {
    numbers: &'a mut Numbers<'text>,
    depth: usize,
    max_depth: usize,
}

impl<'text> Seed<'_, 'text> {
    fn inner(&mut self) -> Seed<'_, 'text> {
        Seed { numbers: self.numbers, depth: self.depth + 1, max_depth: self.max_depth }
    }

    fn check_depth<E: Error>(&self) -> Result<(), E> {
        if self.depth >= self.max_depth {
            return Err(E::custom(format!("nested more than {} levels deep", self.max_depth)));
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Seed<'_, '_> {
    type Value = Json;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Json, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Seed<'_, '_> {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_i64<E>(self, _: i64) -> Result<Json, E> {
        Ok(self.numbers.take())
    }

    fn visit_u64<E>(self, _: u64) -> Result<Json, E> {
        Ok(self.numbers.take())
    }

    fn visit_f64<E>(self, _: f64) -> Result<Json, E> {
        Ok(self.numbers.take())
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(Json::String(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut access: A) -> Result<Json, A::Error> {
        self.check_depth()?;
        let mut items = Vec::new();
        while let Some(item) = access.next_element_seed(self.inner())? {
            items.push(item);
        }
        items.shrink_to_fit();
        Ok(Json::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut access: A) -> Result<Json, A::Error> {
        self.check_depth()?;
        let mut members: Vec<(String, Json)> = Vec::new();
        while let Some(key) = access.next_key::<String>()? {
            members.push((key, access.next_value_seed(self.inner())?));
        }
        merge_duplicates(&mut members);
        members.shrink_to_fit();
        Ok(Json::Object(members))
    }
}

fn merge_duplicates(members: &mut Vec<(String, Json)>) {
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.sort_by_key(|index| &members[*index].0);
    let mut is_kept = vec![true; members.len()];
    for pair in order.windows(2).rev() {
        if members[pair[0]].0 == members[pair[1]].0 {
            members.swap(pair[0], pair[1]);
            is_kept[pair[1]] = false;
        }
    }
    let mut is_kept = is_kept.into_iter();
    members.retain(|_| is_kept.next() == Some(true));
}
