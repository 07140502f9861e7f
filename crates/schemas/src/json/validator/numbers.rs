//! Keeps numbers exact. `serde_json` rounds 9999999999999999.99 to 1e16, and its feature
//! `arbitrary_precision` would change every other use of JSON in the program.
//!
//! Before a value is parsed, each number that would be rounded is replaced by a placeholder: a
//! huge `f64` for an integer, and a subnormal one for a fraction. Equal numbers share a
//! placeholder, so the crate's `type` and `uniqueItems` hold. The keywords of `meter` look up the rest.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::{Number, Value};

use crate::json::budget::GaveUp;
use crate::json::decimal::Decimal;
use crate::ordered::{Numbers, Quoted};

const MAX_PLACEHOLDERS: usize = 250_000;
/// 2^53. From here on, an `f64` is not always the integer that it prints as.
const MAX_EXACT: f64 = 9_007_199_254_740_992.0;
/// The bits of the first placeholders. The low half of a placeholder is its index.
const FIRST_INTEGER: u64 = 0x7000_0000 << 32;
const FIRST_FRACTION: u64 = 1 << 32;

/// The numbers that the placeholders of one value stand for.
#[derive(Clone, Default)]
pub(super) struct ExactNumbers(Vec<Decimal>);

fn is_reserved(number: &Number) -> bool {
    number.is_f64() && number.as_f64().is_some_and(|it| it.is_subnormal() || it.abs() >= MAX_EXACT)
}

/// The next number that needs a replacement, and the length of its text. Invalid numbers are left to the parser.
fn next_inexact(numbers: &mut Numbers<'_>) -> Option<(Decimal, usize)> {
    let texts = std::iter::repeat_with(|| numbers.next_text()).take_while(|text| !text.is_empty());
    texts.filter(|text| text.len() > f64::DIGITS as usize || text.contains(['e', 'E'])).find_map(|text| {
        let (rounded, exact) = (text.parse::<Number>().ok().filter(Number::is_f64)?, Decimal::parse(text));
        (is_reserved(&rounded) || Decimal::parse(&rounded.to_string()) != exact).then_some((exact, text.len()))
    })
}

pub(super) fn needs_placeholders(json: &str) -> bool {
    next_inexact(&mut Numbers(json)).is_some()
}

impl ExactNumbers {
    /// Returns the JSON with placeholders.
    pub fn extract(json: &str) -> Result<(Self, Cow<'_, str>), GaveUp> {
        let (mut rest, mut rewritten, mut copied) = (Numbers(json), String::new(), 0);
        let (mut numbers, mut indexes) = (Vec::new(), BTreeMap::new());
        while let Some((exact, length)) = next_inexact(&mut rest) {
            let (end, mut replacement) = (json.len() - rest.0.len(), exact.to_string());
            if replacement.parse::<i64>().is_err() && replacement.parse::<u64>().is_err() {
                let index = *indexes.entry(replacement).or_insert_with(|| {
                    numbers.push(exact);
                    numbers.len() - 1
                });
                if index == MAX_PLACEHOLDERS {
                    return Err(GaveUp(format!("it has more than {MAX_PLACEHOLDERS} numbers that exceed 64 bits")));
                }
                let first = if exact.is_integer() { FIRST_INTEGER } else { FIRST_FRACTION };
                replacement = Value::from(f64::from_bits(first + index as u64)).to_string();
            }
            rewritten.extend([&json[copied..end - length], &replacement]);
            copied = end;
        }
        Ok((Self(numbers), if copied == 0 { json.into() } else { (rewritten + &json[copied..]).into() }))
    }

    pub fn get(&self, number: &Number) -> Decimal {
        let index = number.as_f64().filter(|_| is_reserved(number)).map(|it| it.to_bits() as u32 as usize);
        index.and_then(|index| self.0.get(index).copied()).unwrap_or_else(|| Decimal::parse(&number.to_string()))
    }

    /// Appends the value's [`identity`](crate::json::model::identity).
    pub fn write_identity(&self, value: &Value, out: &mut String) {
        let comma = |index| if index == 0 { "" } else { "," };
        match value {
            Value::Null | Value::Bool(_) => *out += &value.to_string(),
            Value::Number(number) => *out += &self.get(number).to_string(),
            Value::String(text) => *out += &Quoted(text).to_string(),
            Value::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    out.push_str(comma(index));
                    self.write_identity(item, out);
                }
                out.push(']');
            }
            Value::Object(members) => {
                out.push('{');
                for (index, (name, member)) in members.iter().enumerate() {
                    out.extend([comma(index), &Quoted(name).to_string(), ":"]);
                    self.write_identity(member, out);
                }
                out.push('}');
            }
        }
    }
}
