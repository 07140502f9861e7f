//! Exact decimal numbers. They never pass through floating point.

use std::cmp::Ordering;
use std::fmt;

use num_bigint::BigInt;

/// The largest precision that PostgreSQL can declare. Conversion takes quadratic time.
const MAX_DIGITS: usize = 1000;
/// Larger scales are printed as an exponent.
const MAX_PLAIN_SCALE: usize = 130;

/// `digits` × 10 ^ -`scale`.
#[derive(Debug, Clone)]
pub(crate) struct Decimal {
    is_negative: bool,
    /// Without leading zeros, and so empty for zero.
    digits: String,
    pub scale: i32,
}

impl Decimal {
    pub const EXPECTED: &str = "a decimal number such as 12.50";

    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = || whole.chars().chain(fraction.chars());
        if all().next().is_none() || !all().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        let scale = i32::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
        let digits: String = all().skip_while(|digit| *digit == '0').collect();
        Some(Self { is_negative: text.starts_with('-') && !digits.is_empty(), digits, scale })
    }

    /// `unscaled` is a big-endian two's complement integer.
    pub fn from_bytes(unscaled: &[u8], scale: i32) -> Option<Self> {
        if !(1..=MAX_DIGITS).contains(&unscaled.len()) {
            return None;
        }
        Some(Self { scale, ..Self::parse(&BigInt::from_signed_bytes_be(unscaled).to_string())? })
    }

    /// The unscaled integer for this scale. A number that would have to be rounded is rejected.
    pub fn to_bytes(&self, scale: i32, precision: Option<usize>) -> Result<Vec<u8>, String> {
        let significant = self.digits.trim_end_matches('0');
        if significant.is_empty() {
            return Ok(vec![0]);
        }
        let width = usize::try_from(self.whole_digits() + i64::from(scale)).unwrap_or(0);
        let precision = precision.unwrap_or(MAX_DIGITS).min(MAX_DIGITS);
        if width < significant.len() {
            return Err(format!("the number has more than {scale} decimal places; round it"));
        }
        if width > precision {
            return Err(format!("the number is too large for {precision} digits with {scale} decimal places"));
        }
        let unscaled = format!("{}{significant:0<width$}", self.sign()).parse::<BigInt>();
        Ok(unscaled.map_err(|error| error.to_string())?.to_signed_bytes_be())
    }

    pub fn precision(&self) -> usize {
        self.digits.len().max(1)
    }

    pub fn compare(&self, other: &Self) -> Ordering {
        match (self.is_negative, other.is_negative) {
            (false, false) => self.magnitude().cmp(&other.magnitude()),
            (true, true) => other.magnitude().cmp(&self.magnitude()),
            (this, that) => that.cmp(&this),
        }
    }

    fn magnitude(&self) -> Option<(i64, &str)> {
        (!self.digits.is_empty()).then(|| (self.whole_digits(), self.digits.trim_end_matches('0')))
    }

    /// Negative if zeros follow the decimal point.
    fn whole_digits(&self) -> i64 {
        self.digits.len() as i64 - i64::from(self.scale)
    }

    fn sign(&self) -> &'static str {
        if self.is_negative { "-" } else { "" }
    }
}

/// Prints a JSON number that keeps the scale.
impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (self.sign(), &self.digits);
        match usize::try_from(self.scale) {
            Ok(0) => write!(f, "{sign}{digits:0>1}"),
            Ok(scale @ ..=MAX_PLAIN_SCALE) => {
                let (whole, fraction) = digits.split_at(digits.len().saturating_sub(scale));
                write!(f, "{sign}{whole:0>1}.{fraction:0>scale$}")
            }
            _ => write!(f, "{sign}{digits:0>1}e{}", -i64::from(self.scale)),
        }
    }
}
