//! Filters such as `after.city = "Oslo" and after.total > 100`.

use std::cmp::Ordering;

use super::decimal::Decimal;
use super::path::{FieldPath, children, string};
use super::syntax::Tokens;
use super::{time, uuid};

const MAX_CONDITIONS: usize = 32;

/// Longer tokens come before their prefixes.
const OPERATORS: [(&str, Operator); 11] = [
    ("==", Operator::Equal),
    ("=", Operator::Equal),
    ("!=", Operator::NotEqual),
    ("<>", Operator::NotEqual),
    ("is not", Operator::NotEqual),
    ("is", Operator::Equal),
    ("<=", Operator::Order(Ordering::is_le)),
    (">=", Operator::Order(Ordering::is_ge)),
    ("<", Operator::Order(Ordering::is_lt)),
    (">", Operator::Order(Ordering::is_gt)),
    ("contains", Operator::Contains),
];

/// Visits the JSON of each value that a record has at a path.
type Select<'a> = &'a dyn Fn(&FieldPath, &mut dyn FnMut(&str));

/// Alternatives, each with conditions that must all hold.
#[derive(Debug, Clone)]
pub struct FieldFilter(Vec<Vec<Condition>>);

#[derive(Debug, Clone)]
struct Condition {
    path: FieldPath,
    operator: Operator,
    /// `None` is `null`.
    literal: Option<Literal>,
}

#[derive(Debug, Clone, Copy)]
enum Operator {
    Equal,
    NotEqual,
    Order(fn(Ordering) -> bool),
    Contains,
}

#[derive(Debug, Clone)]
struct Literal {
    text: String,
    is_quoted: bool,
    kind: Kind,
}

/// What a literal can be read as.
#[derive(Debug, Clone)]
enum Kind {
    Number(Decimal),
    Moment(i128),
    TimeOfDay(i128),
    Uuid([u8; 16]),
    Text,
}

impl FieldFilter {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (mut tokens, mut alternatives, mut conditions) = (Tokens(text), Vec::new(), Vec::new());
        for _ in 0..MAX_CONDITIONS {
            conditions.push(Condition::parse(&mut tokens)?);
            if tokens.accept("and") || tokens.accept("&&") {
                continue;
            }
            alternatives.push(std::mem::take(&mut conditions));
            if tokens.is_empty() {
                return Ok(Self(alternatives));
            }
            if !tokens.accept("or") && !tokens.accept("||") {
                return Err(tokens.expected("“and” or “or”") + "; put text in quotes, and write numbers as 1234.50");
            }
        }
        Err(format!("a filter has at most {MAX_CONDITIONS} conditions"))
    }

    pub fn paths(&self) -> impl Iterator<Item = &FieldPath> {
        self.0.iter().flatten().map(|condition| &condition.path)
    }

    pub fn matches(&self, select: Select<'_>) -> bool {
        self.0.iter().any(|conditions| conditions.iter().all(|condition| condition.holds(select)))
    }
}

impl Condition {
    fn parse(tokens: &mut Tokens<'_>) -> Result<Self, String> {
        if tokens.accept("(") {
            return Err("parentheses are not supported; “and” takes precedence over “or”".to_owned());
        }
        let path = FieldPath::parse(tokens)?;
        let operator = OPERATORS.into_iter().find(|(token, _)| tokens.accept(token));
        let (_, operator) = operator.ok_or_else(|| tokens.expected("=, !=, <, <=, >, >= or contains"))?;
        let literal = match tokens.quoted()? {
            Some(text) => Some(Literal::new(text, true)),
            None => {
                let word = tokens.word("").ok_or_else(|| tokens.expected("a value"))?;
                (!word.eq_ignore_ascii_case("null")).then(|| Literal::new(word.to_owned(), false))
            }
        };
        if literal.is_none() && !matches!(operator, Operator::Equal | Operator::NotEqual) {
            return Err("compare null with = or !=".to_owned());
        }
        Ok(Self { path, operator, literal })
    }

    fn holds(&self, select: Select<'_>) -> bool {
        let (mut exists, mut has_value, mut fits) = (false, false, false);
        select(&self.path, &mut |json| {
            exists = true;
            has_value |= json != "null";
            fits = fits || children(json, '[').chain([json]).any(|json| self.fits(json));
        });
        match (self.operator, &self.literal) {
            (Operator::NotEqual, None) => has_value,
            (_, None) => !has_value,
            (Operator::NotEqual, _) => exists && !fits,
            _ => fits,
        }
    }

    /// For `!=`, whether the value is equal.
    fn fits(&self, json: &str) -> bool {
        let Some(literal) = self.literal.as_ref().filter(|_| json != "null") else { return false };
        let string = string(json);
        let (text, is_string) = (string.as_deref().unwrap_or(json), string.is_some());
        match self.operator {
            Operator::Contains => text.to_uppercase().contains(&literal.text.to_uppercase()),
            Operator::Order(accepts) => literal.order_of(text, is_string).is_some_and(accepts),
            // The postal code "0150" is not "150".
            _ if is_string && literal.is_quoted && matches!(literal.kind, Kind::Number(_)) => text == literal.text,
            _ if is_string => literal.order_of(text, true) == Some(Ordering::Equal),
            _ => text.eq_ignore_ascii_case(&literal.text) || literal.order_of(text, false) == Some(Ordering::Equal),
        }
    }
}

impl Literal {
    fn new(text: String, is_quoted: bool) -> Self {
        let kind = (Decimal::parse(&text).map(Kind::Number))
            .or_else(|| time::moment(&text).map(|(nanos, _)| Kind::Moment(nanos)))
            .or_else(|| time::time_of_day(&text).map(Kind::TimeOfDay))
            .or_else(|| uuid::parse(&text).map(Kind::Uuid));
        Self { text, is_quoted, kind: kind.unwrap_or(Kind::Text) }
    }

    /// How a field compares with the literal. Strings can be numbers, as Protobuf's `int64` is.
    fn order_of(&self, text: &str, is_string: bool) -> Option<Ordering> {
        match &self.kind {
            Kind::Number(number) => Some(Decimal::parse(text)?.compare(number)),
            Kind::Moment(nanos) => Some(time::moment(text)?.0.cmp(nanos)),
            Kind::TimeOfDay(nanos) => Some(time::time_of_day(text)?.cmp(nanos)),
            Kind::Uuid(bytes) => Some(uuid::parse(text)?.cmp(bytes)),
            Kind::Text => is_string.then(|| text.cmp(&self.text)),
        }
    }
}
