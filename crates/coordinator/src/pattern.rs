use raftsman_metadata::NamePattern;
use regex::bytes::{Regex, RegexBuilder};

/// A client's regular expression, which must match a whole name. It is parsed with RE2 syntax. If that fails, the
/// syntax of the `regex` crate is tried, because earlier releases accepted it, and clients or stored subscriptions may
/// still use it.
#[derive(Debug, Clone)]
pub struct ClientPattern(Syntax);

#[derive(Debug, Clone)]
enum Syntax {
    Re2(NamePattern),
    Rust(Regex),
}

impl ClientPattern {
    /// Compiles an expression that matches topic names. Topic names are ASCII, so Unicode support is off.
    ///
    /// # Errors
    /// Returns the RE2 error message if the expression is valid in neither syntax.
    pub fn of_topics(pattern: &str) -> Result<ClientPattern, String> {
        let syntax = NamePattern::of_topics(pattern).map(Syntax::Re2);
        syntax.or_else(|reason| whole(&without_quotes(pattern), false).ok_or(reason)).map(ClientPattern)
    }

    /// Compiles an expression for transactional ids.
    ///
    /// # Errors
    /// As for [`ClientPattern::of_topics`].
    pub fn of_ids(pattern: &str) -> Result<ClientPattern, String> {
        // Compile the bare pattern first to reject unbalanced parentheses, which could otherwise pair with the
        // parentheses that `whole` adds.
        let rust = || Regex::new(pattern).ok().and_then(|_| whole(pattern, true));
        NamePattern::new(pattern).map(Syntax::Re2).or_else(|reason| rust().ok_or(reason)).map(ClientPattern)
    }

    /// Whether the expression matches the whole name.
    pub fn matches(&self, name: &str) -> bool {
        match &self.0 {
            Syntax::Re2(pattern) => pattern.matches(name),
            Syntax::Rust(pattern) => pattern.is_match(name.as_bytes()),
        }
    }
}

fn whole(pattern: &str, unicode: bool) -> Option<Syntax> {
    RegexBuilder::new(&format!("^(?:{pattern})$")).unicode(unicode).build().ok().map(Syntax::Rust)
}

/// Replaces each `\Q…\E` section by its escaped text.
fn without_quotes(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some(at) = rest.find('\\') {
        out.push_str(&rest[..at]);
        rest = &rest[at..];
        if let Some(quoted) = rest.strip_prefix("\\Q") {
            let (literal, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            out.push_str(&regex::escape(literal));
            rest = after;
        } else {
            let escape = rest.char_indices().nth(2).map_or(rest.len(), |(end, _)| end);
            out.push_str(&rest[..escape]);
            rest = &rest[escape..];
        }
    }
    out + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_re2_rejects_keeps_its_earlier_meaning() {
        // Each case has a pattern, a name that matches, and a name that does not. `[a&&b]` is valid in both RE2 and the
        // `regex` crate, with different meanings. RE2's meaning must apply.
        let cases = [("t.*+", "t1", "at"), (r"t\u0041?", "tA", "tB"), ("(?x)t 1", "t1", "t"), ("[a&&b]", "a", "c")];
        for compile in [ClientPattern::of_topics, ClientPattern::of_ids] {
            for (pattern, matching, other) in cases {
                let compiled = compile(pattern).unwrap();
                assert!(compiled.matches(matching) && !compiled.matches(other), "{pattern}");
            }
            assert_eq!(compile("[").unwrap_err(), "missing closing ]");
        }
        let quoted = ClientPattern::of_topics(r"\Qa.\E\d++").unwrap();
        assert!(quoted.matches("a.1") && !quoted.matches("ab1"));
        assert!(ClientPattern::of_ids("a)|(b").is_err());
    }
}
