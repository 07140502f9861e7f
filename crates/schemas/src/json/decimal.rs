//! Numbers as JSON writes them. In binary floating point, 19.99 is not a multiple of 0.01.

use std::cmp::Ordering;
use std::fmt;

/// Later digits are ignored. Ten times the largest value of `digits` fits into a `u128`.
const MAX_DIGITS: u32 = 37;

/// `digits` × 10 ^ `exponent`. `digits` does not end in 0, so each number has one form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decimal {
    negative: bool,
    digits: u128,
    exponent: i64,
}

impl Decimal {
    pub(super) const ZERO: Self = Self { negative: false, digits: 0, exponent: 0 };
    pub(super) const ONE: Self = Self { negative: false, digits: 1, exponent: 0 };

    /// `text` must be a JSON number.
    pub(super) fn parse(text: &str) -> Self {
        let (mantissa, power) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let overflow = if power.starts_with('-') { i32::MIN } else { i32::MAX };
        let mut exponent = i64::from(power.parse().unwrap_or(overflow));
        let (mut digits, mut in_fraction) = (0, false);
        for byte in mantissa.bytes() {
            in_fraction |= byte == b'.';
            if byte.is_ascii_digit() {
                exponent -= i64::from(in_fraction);
                if digits < const { 10u128.pow(MAX_DIGITS - 1) } {
                    digits = digits * 10 + u128::from(byte - b'0');
                } else {
                    exponent += 1;
                }
            }
        }
        Self::new(text.starts_with('-'), digits, exponent)
    }

    fn new(negative: bool, mut digits: u128, mut exponent: i64) -> Self {
        if digits == 0 {
            return Self::ZERO;
        }
        while digits.is_multiple_of(10) {
            digits /= 10;
            exponent += 1;
        }
        Self { negative, digits, exponent }
    }

    pub(super) fn is_integer(self) -> bool {
        self.exponent >= 0
    }

    /// `factor` must not be zero.
    pub(super) fn is_multiple_of(self, factor: Self) -> bool {
        // `factor.digits` contains 2 and 5 less than 128 times, so more zeros change nothing.
        let zeros = (self.exponent - factor.exponent).min(128);
        let rest = (0..zeros).fold(self.digits % factor.digits, |rest, _| rest * 10 % factor.digits);
        self.digits == 0 || (zeros >= 0 && rest == 0)
    }

    /// The place of the first digit, then the digits at a fixed width. `None` for zero.
    fn magnitude(self) -> Option<(i64, u128)> {
        let width = self.digits.checked_ilog10()?;
        Some((self.exponent + i64::from(width), self.digits * 10u128.pow(MAX_DIGITS - width)))
    }
}

impl Ord for Decimal {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self.negative, other.negative) {
            (false, false) => self.magnitude().cmp(&other.magnitude()),
            (true, true) => other.magnitude().cmp(&self.magnitude()),
            (this, that) => that.cmp(&this),
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (sign, digits) = (if self.negative { "-" } else { "" }, self.digits);
        let places = self.exponent.unsigned_abs() as usize;
        match self.exponent {
            0..=20 => write!(f, "{sign}{digits}{}", "0".repeat(places)),
            -20..0 => {
                let unit = 10u128.pow(places as u32);
                write!(f, "{sign}{}.{:0places$}", digits / unit, digits % unit)
            }
            exponent => write!(f, "{sign}{digits}e{exponent}"),
        }
    }
}
