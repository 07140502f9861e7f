use std::str::FromStr;
use std::time::Duration;

use super::{Shape, Value};
use crate::syntax::parse_duration;

/// Where a share group starts to read a partition: the values of `share.auto.offset.reset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareBegin {
    Earliest,
    Latest,
    /// At the first record that is not older than this.
    Ago(Duration),
}

impl FromStr for ShareBegin {
    /// Describes what is allowed.
    type Err = &'static str;

    /// Reads `earliest`, `latest`, or `by_duration:` with a duration like `PT1H30M`.
    fn from_str(value: &str) -> Result<ShareBegin, &'static str> {
        let value = value.trim().to_ascii_lowercase();
        let begin = match value.as_str() {
            "earliest" => Some(ShareBegin::Earliest),
            "latest" => Some(ShareBegin::Latest),
            _ => value
                .strip_prefix("by_duration:")
                // Brokers of earlier releases read no sign.
                .filter(|text| text.starts_with('p'))
                .and_then(|text| u64::try_from(parse_duration(text)?).ok())
                .map(|ms| ShareBegin::Ago(Duration::from_millis(ms))),
        };
        begin.ok_or("it must be earliest, latest, or by_duration: with a duration like PT1H30M")
    }
}

impl Value for ShareBegin {
    const SHAPE: Shape = Shape::Text;

    fn from_text(text: &str) -> Option<ShareBegin> {
        text.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_group_begins_where_its_setting_says() {
        let ago = |ms| Ok(ShareBegin::Ago(Duration::from_millis(ms)));
        assert_eq!(" Earliest ".parse(), Ok(ShareBegin::Earliest));
        assert_eq!("by_duration:PT1H30M".parse(), ago(5_400_000));
        assert_eq!("by_duration:P2DT0.5S".parse(), ago(172_800_500));
        assert_eq!("by_duration:P1D".parse(), ago(86_400_000));
        for wrong in ["none", "by_duration:", "by_duration:P", "by_duration:1h", "by_duration:PT1", "by_duration:P1M"] {
            assert!(wrong.parse::<ShareBegin>().is_err(), "{wrong}");
        }
        assert!("by_duration:PT-1S".parse::<ShareBegin>().is_err());
    }
}
