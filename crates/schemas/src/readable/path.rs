//! Paths such as `after.items[0].sku`. They select slices of JSON text, so that numbers keep their
//! digits and no tree is built.

use super::json_text::{children, members, string};
use super::syntax::Tokens;

const MAX_STEPS: usize = 32;
const MAX_COLUMNS: usize = 32;

/// The part of a record in which a path starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Root {
    Key,
    Value,
    Headers,
    Timestamp,
}

#[derive(Debug, Clone)]
pub struct FieldPath {
    /// As it was typed.
    pub text: String,
    pub root: Root,
    steps: Vec<Step>,
}

#[derive(Debug, Clone)]
enum Step {
    /// In an array, this field of every item.
    Field(String),
    Item(usize),
}

impl FieldPath {
    /// Parses paths that are separated by commas.
    pub fn parse_list(text: &str) -> Result<Vec<Self>, String> {
        let (mut tokens, mut paths) = (Tokens(text), Vec::new());
        while !tokens.is_empty() {
            if paths.len() == MAX_COLUMNS {
                return Err(format!("choose at most {MAX_COLUMNS} fields"));
            }
            paths.push(Self::parse(&mut tokens)?);
            if !tokens.accept(",") && !tokens.is_empty() {
                return Err(tokens.expected("a comma"));
            }
        }
        Ok(paths)
    }

    pub(super) fn parse(tokens: &mut Tokens<'_>) -> Result<Self, String> {
        let start = tokens.0;
        let name = |tokens: &mut Tokens<'_>, ends: &str| {
            let name = tokens.quoted()?.or_else(|| tokens.word(ends).map(str::to_owned));
            name.map(Step::Field).ok_or_else(|| tokens.expected("a field name"))
        };
        let (root, mut steps) = match tokens.word(".[]") {
            Some("$key") => (Root::Key, Vec::new()),
            Some("$value" | "$") => (Root::Value, Vec::new()),
            Some("$timestamp") => (Root::Timestamp, Vec::new()),
            // Dots are common in header names.
            Some("$headers") if tokens.accept(".") => (Root::Headers, vec![name(tokens, "[]")?]),
            Some("$headers") => (Root::Headers, Vec::new()),
            _ => {
                tokens.0 = start;
                tokens.accept(".");
                (Root::Value, vec![name(tokens, ".[]")?])
            }
        };
        while steps.len() <= MAX_STEPS {
            if tokens.accept(".") {
                steps.push(name(tokens, ".[]")?);
            } else if tokens.accept("[") {
                let step = tokens.quoted()?.map(Step::Field).or_else(|| tokens.word("]")?.parse().ok().map(Step::Item));
                steps.push(step.filter(|_| tokens.accept("]")).ok_or_else(|| tokens.expected("an index such as [0]"))?);
            } else {
                return Ok(Self { text: start[..start.len() - tokens.0.len()].trim().to_owned(), root, steps });
            }
        }
        Err(format!("a path has at most {MAX_STEPS} steps"))
    }

    /// Calls `visit` with the JSON of each value at this path.
    pub fn select(&self, json: &str, visit: &mut dyn FnMut(&str)) {
        select(&self.steps, json.trim(), visit);
    }

    /// The path of the whole key, value or headers in which this path starts.
    pub(super) fn start(&self) -> Self {
        Self { text: String::new(), root: self.root, steps: Vec::new() }
    }

    /// This path with the names that `json` has, if they differ only in letter case, `_` and `-`.
    pub(super) fn spelling_in(&self, mut json: &str) -> Option<String> {
        let plain = |name: &str| name.replace(['_', '-'], "").to_lowercase();
        let mut spelling = self.text.clone();
        for step in &self.steps {
            let index = if let Step::Item(index) = step { *index } else { 0 };
            json = children(json.trim(), '[').nth(index).unwrap_or(json);
            if let Step::Field(wanted) = step {
                let name;
                (name, json) = members(json).find(|(name, _)| plain(name) == plain(wanted))?;
                spelling = spelling.replace(wanted, &name);
            }
        }
        Some(spelling).filter(|spelling| *spelling != self.text)
    }
}

fn select(steps: &[Step], json: &str, visit: &mut dyn FnMut(&str)) {
    match steps {
        [] => visit(json),
        [Step::Item(index), rest @ ..] => {
            if let Some(item) = children(json, '[').nth(*index) {
                select(rest, item, visit);
            }
        }
        [Step::Field(wanted), rest @ ..] => {
            for object in children(json, '[').chain([json]) {
                let mut members = children(object, '{');
                while let (Some(name), Some(value)) = (members.next(), members.next()) {
                    if string(name).is_some_and(|name| name == *wanted) {
                        select(rest, value, visit);
                    }
                }
            }
        }
    }
}
