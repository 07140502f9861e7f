//! The path and the query of a request.

use percent_encoding::percent_decode_str;

use super::request::{Filter, Page, TextFormat, View};
use super::response::Rejection;

/// Splits before it decodes, because a subject may contain an encoded `/`.
pub(super) fn segments(path: &str) -> Result<Vec<String>, Rejection> {
    path.split('/').filter(|segment| !segment.is_empty()).map(decode).collect()
}

fn decode(text: &str) -> Result<String, Rejection> {
    let invalid = || Rejection::BadRequest("The URL has a % that does not encode UTF-8".into());
    let decoded: Vec<u8> = percent_decode_str(text).collect();
    // The decoder passes a malformed escape through. Each valid one shortens the text by two bytes.
    if decoded.len() + 2 * text.matches('%').count() != text.len() {
        return Err(invalid());
    }
    String::from_utf8(decoded).map_err(|_| invalid())
}

/// Parameters that a path does not know are ignored.
pub(super) struct Query(Vec<(String, String)>);

impl Query {
    pub fn parse(query: &str) -> Result<Self, Rejection> {
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            Ok((decode(name)?, decode(value)?))
        };
        query.replace('+', " ").split('&').map(pair).collect::<Result<_, _>>().map(Self)
    }

    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(found, _)| found == name).map(|(_, value)| value.as_str())
    }

    pub fn get<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        self.all(name).next()
    }

    /// Python's client writes `True`.
    pub fn flag(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// Python's client writes `deleted_only`.
    pub fn filter(&self) -> Filter {
        match (self.flag("deletedOnly") || self.flag("deleted_only"), self.flag("deleted")) {
            (true, _) => Filter::Deleted,
            (false, true) => Filter::All,
            (false, false) => Filter::Live,
        }
    }

    /// A negative number means the same as none.
    pub fn page(&self) -> Result<Page, Rejection> {
        let number = |name: &str| match self.get(name).map(str::parse::<i64>) {
            None => Ok(None),
            Some(Ok(number)) => Ok(usize::try_from(number).ok()),
            Some(Err(_)) => Err(Rejection::BadRequest(format!("The parameter {name} must be an integer"))),
        };
        Ok(Page { offset: number("offset")?.unwrap_or(0), limit: number("limit")?.unwrap_or(usize::MAX) })
    }

    pub fn view(&self, text_only: bool) -> Result<View, Rejection> {
        let word = |name| self.get(name).unwrap_or_default().trim().to_ascii_lowercase();
        let invalid = |name, values| Err(Rejection::BadRequest(format!("The parameter {name} must be {values}")));
        let format = match word("format").as_str() {
            "" | "default" => None,
            "serialized" => Some(TextFormat::Serialized),
            "resolved" => Some(TextFormat::Resolved),
            "ignore_extensions" => Some(TextFormat::IgnoreExtensions),
            _ => return invalid("format", "default, resolved, serialized or ignore_extensions"),
        };
        let qualifies_references = match word("referenceFormat").as_str() {
            "" | "default" => false,
            "qualified" => true,
            _ => return invalid("referenceFormat", "default or qualified"),
        };
        self.reject_unsupported(&["findTags"])?;
        Ok(View { text_only, format, qualifies_references })
    }

    /// Accepts these options of Confluent's API only with a value that asks for nothing.
    pub fn reject_unsupported(&self, names: &[&str]) -> Result<(), Rejection> {
        match names.iter().find(|name| self.all(name).any(|it| !it.is_empty() && !it.eq_ignore_ascii_case("false"))) {
            Some(name) => {
                Err(Rejection::BadRequest(format!("This registry does not support the parameter {name}. Remove it")))
            }
            None => Ok(()),
        }
    }
}
