use fancy_regex::Regex;
use raftsman_types::is_internal_topic;

use crate::failure::Failure;

/// Which topics an argument names: Kafka's tools take Java's regular expressions, and a comma for `|`.
#[derive(Debug, Clone)]
pub struct TopicFilter {
    whole_name: Regex,
}

impl TopicFilter {
    /// Reads a filter.
    ///
    /// # Errors
    /// The text is not a valid regular expression.
    pub fn parse(text: &str) -> Result<TopicFilter, Failure> {
        let expression: String = text.trim().trim_matches(['"', '\'']).chars().filter(|c| !c.is_whitespace()).collect();
        let wrong = |error| Failure::Usage(format!("{text} is an invalid regular expression: {error}"));
        let expression = translated(&expression);
        // Compiled alone first, because the group around it would accept `a)(b`.
        Regex::new(&expression).map_err(wrong)?;
        Ok(TopicFilter { whole_name: Regex::new(&format!("^(?:{expression})$")).map_err(wrong)? })
    }

    /// Whether the filter matches the topic. A match that needs a million backtracking steps counts as a mismatch.
    pub fn matches(&self, topic: &str) -> bool {
        self.whole_name.is_match(topic).unwrap_or(false)
    }
}

/// Replaces Java's `\Q...\E` with escaped text, and replaces commas with `|`, except in repetitions like `{1,3}`.
fn translated(expression: &str) -> String {
    let mut result = String::new();
    let (mut rest, mut is_in_braces) = (expression, false);
    while !rest.is_empty() {
        let (plain, quoted) = rest.split_once("\\Q").unwrap_or((rest, ""));
        for character in plain.chars() {
            is_in_braces = (is_in_braces || character == '{') && character != '}';
            result.push(if character == ',' && !is_in_braces { '|' } else { character });
        }
        let (quoted, behind) = quoted.split_once("\\E").unwrap_or((quoted, ""));
        result.push_str(&fancy_regex::escape(quoted));
        rest = behind;
    }
    result
}

/// The topics of `all` that an argument names, sorted; without an argument all of them.
pub fn chosen<'a>(
    all: impl Iterator<Item = &'a str>,
    wanted: Option<&TopicFilter>,
    exclude_internal: bool,
) -> Vec<&'a str> {
    let mut names: Vec<&str> = all
        .filter(|name| !(exclude_internal && is_internal_topic(name)))
        .filter(|name| wanted.is_none_or(|filter| filter.matches(name)))
        .collect();
    names.sort_unstable();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_as_kafka_reads_them() {
        for (filter, yes, no) in [
            ("orders", "orders", "orders2"),
            ("orders.*", "orders.v1", "my-orders"),
            (".*", "anything", ""),
            ("a|b", "b", "c"),
            ("(?!__).*", "orders", "__consumer_offsets"),
            (".*(?<!-dlq)", "orders", "orders-dlq"),
            ("(?i)orders", "ORDERS", "order"),
            ("t[0-9]{1,2},u", "t12", "t123"),
            ("\\Qa.c\\E.*", "a.cd", "abcd"),
            ("\\p{Alpha}++\\p{Digit}", "t1", "11"),
            ("a, b", "b", "ab"),
            ("a.c", "abc", "ac"),
            ("a\\.c", "a.c", "abc"),
            (".*-dlq", "x-y-dlq", "x-dlq-y"),
            ("'topic-[0-3]+'", "topic-12", "topic-4"),
        ] {
            let parsed = TopicFilter::parse(filter).unwrap();
            assert!(parsed.matches(yes), "{filter} {yes}");
            assert!(no.is_empty() || !parsed.matches(no), "{filter} {no}");
        }
        assert!(TopicFilter::parse("*").unwrap_err().to_string().starts_with("* is an invalid regular expression"));
    }

    #[test]
    fn internal_topics_can_be_left_out() {
        let all = ["b", "__consumer_offsets", "a"];
        assert_eq!(chosen(all.into_iter(), None, true), ["a", "b"]);
        assert_eq!(chosen(all.into_iter(), None, false), ["__consumer_offsets", "a", "b"]);
    }
}
