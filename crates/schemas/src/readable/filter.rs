//! Filters such as `after.city = "Oslo" and after.total > 100`.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::OnceLock;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use super::decimal::Decimal;
use super::json_text::{children, string};
use super::path::{FieldPath, Root};
use super::syntax::Tokens;
use super::typed_time::{relative_time_ms, unix_time_ns};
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

/// Alternatives, each with conditions that must all hold. It remembers what suggests a mistake in them.
#[derive(Debug, Clone)]
pub struct FieldFilter(Vec<Vec<Condition>>);

#[derive(Debug, Clone)]
struct Condition {
    path: FieldPath,
    operator: Operator,
    /// `None` is `null`.
    literal: Option<Literal>,
    /// Set once a record has had the field.
    was_seen: OnceLock<()>,
    /// A field that a record has, and whose name differs only in letter case, `_` and `-`.
    similar: OnceLock<String>,
    /// Set once a value could be compared with the literal.
    was_compared: OnceLock<()>,
    /// The start of the first value that could not.
    unlike: OnceLock<String>,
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
    /// The nanoseconds of the whole day that it names. `kind` then has the day's start.
    day: Option<Range<i128>>,
    kind: Kind,
}

/// What a literal can be read as.
#[derive(Debug, Clone)]
enum Kind {
    Number(Decimal),
    Moment(i128),
    /// A time such as `-1d` or `today`, which can also be plain text.
    Relative(i128),
    TimeOfDay(i128),
    Uuid([u8; 16]),
    Text,
}

impl FieldFilter {
    /// Ages such as `-1d` count back from `now_ms`.
    pub fn parse(text: &str, now_ms: i64) -> Result<Self, String> {
        let (mut tokens, mut alternatives, mut conditions) = (Tokens(text), Vec::new(), Vec::new());
        for _ in 0..MAX_CONDITIONS {
            conditions.push(Condition::parse(&mut tokens, now_ms)?);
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

    /// Reads the days and the times without a zone in an IANA time zone, where they are compared with `$timestamp`.
    pub fn with_timestamps_in(mut self, zone: &str, now_ms: i64) -> Result<Self, String> {
        let zone = TimeZone::get(zone).map_err(|_| format!("there is no time zone {zone}"))?;
        let of_timestamps =
            self.0.iter_mut().flatten().filter(|condition| matches!(condition.path.root, Root::Timestamp));
        for literal in of_timestamps.filter_map(|condition| condition.literal.as_mut()) {
            if let Some(moved) = literal.in_zone(&zone, now_ms) {
                *literal = moved;
            }
        }
        Ok(self)
    }

    /// Notes which fields a record has, for [`unseen_fields`](Self::unseen_fields).
    pub fn note_fields(&self, select: Select<'_>) {
        for condition in self.0.iter().flatten().filter(|condition| condition.was_seen.get().is_none()) {
            select(&condition.path, &mut |_| *condition.was_seen.get_or_init(|| ()));
        }
    }

    /// Looks for other spellings of the fields that no record had so far, for [`similar_field`](Self::similar_field).
    pub fn note_spellings(&self, select: Select<'_>) {
        for condition in self.0.iter().flatten().filter(|it| it.was_seen.get().is_none()) {
            select(&condition.path.start(), &mut |json| {
                if let Some(spelling) = condition.path.spelling_in(json) {
                    condition.similar.get_or_init(|| spelling);
                }
            });
        }
    }

    /// What the user may have meant by one of the [`unseen_fields`](Self::unseen_fields).
    pub fn similar_field(&self, unseen: &str) -> Option<&str> {
        self.0.iter().flatten().find(|it| it.path.text == unseen)?.similar.get().map(String::as_str)
    }

    /// Fields that no record had so far. They are probably mistyped.
    pub fn unseen_fields(&self) -> impl Iterator<Item = &str> {
        self.0.iter().flatten().filter(|it| it.was_seen.get().is_none()).map(|it| it.path.text.as_str())
    }

    /// A message for each condition that has met a value of another type than its literal. Looking for one value in a
    /// field of mixed types is no mistake.
    pub fn mismatches(&self) -> impl Iterator<Item = String> {
        self.0.iter().flatten().filter_map(|condition| {
            let (value, literal) = (condition.unlike.get()?, condition.literal.as_ref()?);
            let is_order = matches!(condition.operator, Operator::Order(_));
            let (path, kind, text) = (&condition.path.text, literal.kind.name(), &literal.text);
            (is_order || condition.was_compared.get().is_none())
                .then(|| format!("cannot compare {path} with the {kind} {text}, because it has values such as {value}"))
        })
    }

    pub fn matches(&self, select: Select<'_>) -> bool {
        self.0.iter().any(|conditions| conditions.iter().all(|condition| condition.holds(select)))
    }
}

impl Condition {
    fn parse(tokens: &mut Tokens<'_>, now_ms: i64) -> Result<Self, String> {
        if tokens.accept("(") {
            return Err("parentheses are not supported; “and” takes precedence over “or”".to_owned());
        }
        let path = FieldPath::parse(tokens)?;
        let operator = OPERATORS.into_iter().find(|(token, _)| tokens.accept(token));
        let (_, operator) = operator.ok_or_else(|| tokens.expected("=, !=, <, <=, >, >= or contains"))?;
        let literal = match tokens.quoted()? {
            Some(text) => Some(Literal::new(text, true, now_ms)),
            None => {
                let word = tokens.word("").ok_or_else(|| tokens.expected("a value"))?;
                (!word.eq_ignore_ascii_case("null")).then(|| Literal::new(word.to_owned(), false, now_ms))
            }
        };
        if literal.is_none() && !matches!(operator, Operator::Equal | Operator::NotEqual) {
            return Err("compare null with = or !=".to_owned());
        }
        Ok(Self {
            path,
            operator,
            literal,
            was_seen: OnceLock::new(),
            similar: OnceLock::new(),
            was_compared: OnceLock::new(),
            unlike: OnceLock::new(),
        })
    }

    fn holds(&self, select: Select<'_>) -> bool {
        let (mut exists, mut has_value, mut fits, mut is_unlike) = (false, false, None, false);
        select(&self.path, &mut |json| {
            exists = true;
            has_value |= json != "null";
            for json in children(json, '[').chain([json]).filter(|json| *json != "null") {
                if fits == Some(true) {
                    break;
                }
                let compared = self.fits(json);
                // The items of an array are compared one by one.
                if compared.is_none() && !json.starts_with('[') && self.literal.is_some() {
                    is_unlike = true;
                    self.unlike.get_or_init(|| format!("{json:.40}"));
                }
                fits = fits.max(compared);
            }
        });
        match (self.operator, &self.literal) {
            (Operator::NotEqual, None) => has_value,
            (_, None) => !has_value,
            (Operator::NotEqual, _) => fits.map_or(exists && !is_unlike, |is_equal| !is_equal),
            _ => fits == Some(true),
        }
    }

    /// For `!=`, whether the value is equal. `None` if it has another type.
    fn fits(&self, json: &str) -> Option<bool> {
        let fits = self.literal.as_ref()?.compare(self.operator, json)?;
        self.was_compared.get_or_init(|| ());
        Some(fits)
    }
}

impl Kind {
    fn name(&self) -> &'static str {
        match self {
            Kind::Number(_) => "number",
            Kind::Moment(_) | Kind::Relative(_) => "time",
            Kind::TimeOfDay(_) => "time of day",
            Kind::Uuid(_) => "UUID",
            Kind::Text => "text",
        }
    }
}

impl Literal {
    fn new(text: String, is_quoted: bool, now_ms: i64) -> Self {
        let kind = (Decimal::parse(&text).map(Kind::Number))
            .or_else(|| time::moment(&text).map(|(nanos, _)| Kind::Moment(nanos)))
            .or_else(|| time::time_of_day(&text).map(Kind::TimeOfDay))
            .or_else(|| uuid::parse(&text).map(Kind::Uuid))
            .or_else(|| relative_time_ms(&text, now_ms).map(|ms| Kind::Relative(i128::from(ms) * 1_000_000)))
            .or_else(|| unix_time_ns(text.strip_prefix('@')?).map(Kind::Relative));
        let is_day = time::date(text.trim()).is_some()
            || ["today", "yesterday"].iter().any(|word| text.trim().eq_ignore_ascii_case(word));
        let day = match kind {
            Some(Kind::Moment(start) | Kind::Relative(start)) if is_day => Some(start..start + time::DAY),
            _ => None,
        };
        Self { text, is_quoted, day, kind: kind.unwrap_or(Kind::Text) }
    }

    /// `None` if the literal means the same in every zone.
    fn in_zone(&self, zone: &TimeZone, now_ms: i64) -> Option<Self> {
        let wall_clock = match self.kind {
            Kind::Moment(nanos) if time::moment(&self.text)?.1.is_none() => nanos,
            Kind::Relative(_) if self.day.is_some() => {
                let offset_ms = 1_000 * i64::from(zone.to_offset(Timestamp::from_millisecond(now_ms).ok()?).seconds());
                i128::from(relative_time_ms(&self.text, now_ms + offset_ms)?) * 1_000_000
            }
            _ => return None,
        };
        let instant = |wall_clock| {
            let civil = Offset::UTC.to_datetime(Timestamp::from_nanosecond(wall_clock).ok()?);
            zone.to_timestamp(civil).ok().map(Timestamp::as_nanosecond)
        };
        let (start, end) = (instant(wall_clock)?, instant(wall_clock + time::DAY)?);
        Some(Self { day: self.day.as_ref().map(|_| start..end), kind: Kind::Moment(start), ..self.clone() })
    }

    /// `None` if the value has another type.
    fn compare(&self, operator: Operator, json: &str) -> Option<bool> {
        let string = string(json);
        let (text, is_string) = (string.as_deref().unwrap_or(json), string.is_some());
        let is_boolean = |text: &str| ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word));
        let is_equal = || self.order_of(text, is_string).map(Ordering::is_eq);
        match (operator, &self.kind) {
            (Operator::Contains, _) => Some(text.to_uppercase().contains(&self.text.to_uppercase())),
            (Operator::Order(_), Kind::Text) if time::moment(text).is_some() && !self.sorts_like(text) => None,
            (Operator::Order(accepts), _) if accepts(Ordering::Equal) && self.is_day_of(text) => Some(true),
            (Operator::Order(accepts), _) => self.order_of(text, is_string).map(accepts),
            (_, Kind::Text) if self.text.find('-') == Some(4) && time::moment(text).is_some() => None,
            _ if self.is_day_of(text) => Some(true),
            // The postal code "0150" is not "150".
            (_, Kind::Number(_)) if is_string && self.is_quoted => Some(text == self.text),
            _ if is_string => is_equal(),
            _ if text.eq_ignore_ascii_case(&self.text) => Some(true),
            _ if is_boolean(text) && is_boolean(&self.text) => Some(false),
            _ => is_equal(),
        }
    }

    fn is_day_of(&self, text: &str) -> bool {
        self.day.as_ref().is_some_and(|day| instant(text).is_some_and(|nanos| day.contains(&nanos)))
    }

    /// Whether the literal is the valid start of a time, such as 2024-05, and is written like this `timestamp`.
    fn sorts_like(&self, timestamp: &str) -> bool {
        let length = self.text.len();
        let completed = "0000-01-01T00:00:00".get(length..).map(|rest| format!("{}{rest}", self.text));
        matches!(length, 5 | 7 | 8 | 11 | 13 | 14 | 17)
            && completed.is_some_and(|text| time::moment(&text).is_some())
            && self.text.get(10..11).is_none_or(|separator| timestamp.get(10..11).is_none_or(|it| it == separator))
    }

    /// How a field compares with the literal. Strings can be numbers, as Protobuf's `int64` is, and numbers can be
    /// Unix times.
    fn order_of(&self, text: &str, is_string: bool) -> Option<Ordering> {
        let as_text = || is_string.then(|| text.cmp(&self.text));
        match &self.kind {
            Kind::Number(number) => match Decimal::parse(text) {
                Some(field) => Some(field.compare(number)),
                None => Some(time::moment(text)?.0.cmp(&unix_time_ns(&self.text)?)),
            },
            Kind::Moment(nanos) => Some(instant(text)?.cmp(nanos)),
            // The seat 14d is no age.
            Kind::Relative(nanos) => instant(text).map(|field| field.cmp(nanos)).or_else(as_text),
            Kind::TimeOfDay(nanos) => Some(time::time_of_day(text)?.cmp(nanos)),
            Kind::Uuid(bytes) => Some(uuid::parse(text)?.cmp(bytes)),
            Kind::Text => as_text(),
        }
    }
}

/// Nanoseconds since 1970, from ISO 8601 or a Unix time.
fn instant(text: &str) -> Option<i128> {
    time::moment(text).map(|(nanos, _)| nanos).or_else(|| unix_time_ns(text))
}
