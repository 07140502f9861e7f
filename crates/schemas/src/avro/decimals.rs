//! Evidence on whether the strings that were written as the bytes of decimals were meant as bytes.

use super::fault::quote;
use crate::readable::decimal::Decimal;
use crate::readable::logical::Logical;

/// Ordinary values spell a shorter amount by chance: the bytes of 37473.81 are `9.5`.
const MIN_EVIDENT_AMOUNT_BYTES: usize = 4;

/// Each text is the first of its kind, in quotes.
#[derive(Clone, Default)]
pub(super) struct Decimals {
    /// As bytes, it is no value of its type.
    pub invalid: Option<String>,
    /// A person may have typed it.
    pub like_an_amount: Option<String>,
    /// An amount with a decimal mark, which bytes rarely spell by chance.
    pub with_mark: Option<String>,
    /// An amount that about one in a million values of its length spells, or that has the digits of its scale.
    pub evident_amount: Option<String>,
    /// Whether one has the digits of its scale, as `"12.50"` has.
    pub has_scale: bool,
    /// Whether one is nothing that a person types.
    pub has_bytes: bool,
}

impl Decimals {
    pub fn note(&mut self, logical: Logical, text: &str, bytes: &[u8]) {
        let is_valid = match logical {
            Logical::Decimal { precision: None, .. } => !bytes.is_empty(),
            Logical::Decimal { precision: Some(digits), .. } => {
                // The conversion takes quadratic time, and texts this long are not typed numbers.
                bytes.len() > 64 || Decimal::from_bytes(bytes, 0).is_some_and(|it| it.precision() <= digits)
            }
            // The zigzag length of the unscaled value, that value, and the scale.
            Logical::BigDecimal => bytes.first().is_some_and(|it| it % 2 == 0 && usize::from(it / 2) + 1 < bytes.len()),
            _ => return,
        };
        self.has_bytes |= is_binary(text);
        let fits_scale = matches!(logical, Logical::Decimal { scale, .. } if has_scale(text, scale));
        self.has_scale |= fits_scale;
        for (first, applies) in [
            (&mut self.invalid, !is_valid),
            (&mut self.like_an_amount, looks_typed(text)),
            (&mut self.with_mark, has_mark(bytes)),
            (&mut self.evident_amount, fits_scale || (bytes.len() >= MIN_EVIDENT_AMOUNT_BYTES && has_mark(bytes))),
        ] {
            if applies {
                first.get_or_insert_with(|| quote(text));
            }
        }
    }
}

/// Whether the text has a character that nobody types, even in a placeholder such as `néant`.
pub(super) fn is_binary(text: &str) -> bool {
    text.contains(|c: char| c == '\u{ff}' || (c.is_control() && !c.is_whitespace()))
}

/// Whether the Latin-1 text is an amount such as `12.5` or `$1,250.00`.
fn has_mark(text: &[u8]) -> bool {
    text.iter().all(|byte| b"0123456789.,+- $\xa3".contains(byte))
        && text.windows(3).any(|three| matches!(three, [b'0'..=b'9', b'.' | b',', b'0'..=b'9']))
}

/// Whether the text is digits, a point, and `scale` more digits.
fn has_scale(text: &str, scale: i32) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let parts = text.strip_prefix(['-', '+']).unwrap_or(text).split_once('.');
    parts.is_some_and(|(whole, places)| {
        is_digits(whole) && is_digits(places) && i32::try_from(places.len()) == Ok(scale)
    })
}

/// Whether the text may be an amount, even a mistyped one such as `£1,5`, or a placeholder such as `N/A`.
fn looks_typed(text: &str) -> bool {
    let is_printable = |text: &str| !text.contains(char::is_control);
    (text.is_ascii() && is_printable(text))
        || (text.contains(|c: char| c.is_ascii_digit()) && is_printable(text.trim()))
}
