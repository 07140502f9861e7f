/// Reads a duration in ISO 8601 as milliseconds: `P1DT2H30M`, `pt1.5s`, `-PT1H`. Years and months
/// are rejected, because their lengths vary.
pub fn parse_duration(text: &str) -> Option<i64> {
    let text = text.trim().to_ascii_uppercase();
    let sign = if text.starts_with('-') { -1.0 } else { 1.0 };
    let text = text.strip_prefix(['-', '+']).unwrap_or(&text).strip_prefix('P')?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    if days.is_empty() && time.is_empty() {
        return None;
    }
    let seconds = sum(days, &[('D', 86_400.0)])? + sum(time, &[('H', 3_600.0), ('M', 60.0), ('S', 1.0)])?;
    let ms = (sign * seconds * 1_000.0).round();
    // The conversion saturates.
    Some(ms as i64)
}

/// Adds up numbers that are each followed by one of these units.
fn sum(text: &str, units: &[(char, f64)]) -> Option<f64> {
    let term = |term: &str| {
        units.iter().find_map(|(unit, factor)| Some(term.strip_suffix(*unit)?.parse::<f64>().ok()? * factor))
    };
    text.split_inclusive(|letter: char| letter.is_ascii_alphabetic()).map(term).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_in_milliseconds() {
        for (text, ms) in [
            ("PT1H", 3_600_000),
            ("P1DT2H3M4.5S", 93_784_500),
            ("p2d", 172_800_000),
            ("-PT10M", -600_000),
            ("PT1.5H", 5_400_000),
            ("PT1.005S", 1_005),
            ("P999999999999999D", i64::MAX),
        ] {
            assert_eq!(parse_duration(text), Some(ms), "{text}");
        }
        for text in ["", "P", "PT", "1h", "PT1X", "PT1H2", "P1H", "P1M", "PTS", "PTinfS"] {
            assert_eq!(parse_duration(text), None, "{text}");
        }
    }
}
