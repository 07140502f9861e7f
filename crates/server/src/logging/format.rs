//! Formats an event as exactly one line of text or JSON. Events quote client input, so every character that could
//! end a line or control a terminal is escaped here, for all events.

use std::fmt::{self, Debug, Write};
use std::str::FromStr;

use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The format of log lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LogFormat {
    #[default]
    Text,
    /// One object per line, with `timestamp`, `level`, `logger`, `message` and the event's fields.
    Json,
}

impl FromStr for LogFormat {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<LogFormat, &'static str> {
        match text.trim().to_ascii_lowercase().as_str() {
            "text" => Ok(LogFormat::Text),
            "json" => Ok(LogFormat::Json),
            _ => Err("expected text or json"),
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Formatter {
    pub format: LogFormat,
    /// Whether levels are shown in colour.
    pub is_terminal: bool,
}

/// An event's message and fields.
#[derive(Default)]
pub(super) struct Content {
    message: String,
    /// Each field's name, text value and JSON value.
    fields: Vec<(&'static str, String, Value)>,
}

impl Formatter {
    /// Formats one line, including the trailing newline.
    pub(super) fn line(self, level: Level, logger: &str, content: Content) -> String {
        let mut time = String::new();
        // Writing to a string cannot fail.
        let _written = SystemTime.format_time(&mut Writer::new(&mut time));
        let Content { mut message, fields } = content;
        if self.format == LogFormat::Json {
            let fixed = [("timestamp", &*time), ("level", level.as_str()), ("logger", logger), ("message", &*message)];
            let fields = fields.into_iter().map(|(name, _, value)| (name.to_owned(), value));
            let object: Map<_, _> = fields.chain(fixed.map(|(name, text)| (name.to_owned(), text.into()))).collect();
            return escape(&Value::Object(object).to_string()) + "\n";
        }
        for (name, text, _) in fields {
            let _written = write!(message, " {name}={text}");
        }
        let level = match level {
            Level::ERROR if self.is_terminal => "\x1b[31mERROR\x1b[0m",
            Level::WARN if self.is_terminal => "\x1b[33m WARN\x1b[0m",
            _ => level.as_str(),
        };
        format!("{time} {level:>5} {}\n", escape(&message))
    }
}

/// Escapes control characters, Unicode line separators and bidirectional controls, in JSON notation.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' => escaped += "\\n",
            '\r' => escaped += "\\r",
            '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                let _written = write!(escaped, "\\u{:04x}", u32::from(character));
            }
            _ => escaped.push(character),
        }
    }
    escaped
}

impl<S, N> FormatEvent<S, N> for Formatter
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut content = Content::default();
        event.record(&mut content);
        if event.metadata().target() != COMPLETE_TARGET {
            content.shorten();
        }
        writer.write_str(&self.line(*event.metadata().level(), event.metadata().target(), content))
    }
}

/// Clients choose names of up to 32 kB, which would otherwise flood the log.
const MAX_TEXT_BYTES: usize = 2048;
/// The audit log names everything that an authorized user has changed.
const COMPLETE_TARGET: &str = "raftsman_audit::change";

/// Removes the middle of a long text, because its ends say what has happened.
fn shorten(text: &mut String) {
    if text.len() > MAX_TEXT_BYTES {
        let kept = MAX_TEXT_BYTES / 2;
        let omitted = text.floor_char_boundary(kept)..text.ceil_char_boundary(text.len() - kept);
        text.replace_range(omitted.clone(), &format!("…({} bytes omitted)…", omitted.len()));
    }
}

impl Content {
    fn shorten(&mut self) {
        shorten(&mut self.message);
        for (_, text, value) in &mut self.fields {
            shorten(text);
            if let Value::String(text) = value {
                shorten(text);
            }
        }
    }

    pub(super) fn of(message: &str) -> Content {
        Content { message: message.to_owned(), fields: Vec::new() }
    }
}

impl Visit for Content {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        let text = format!("{value:?}");
        match field.name() {
            "message" => self.message = text,
            name => self.fields.push((name, text.clone(), text.into())),
        }
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => value.clone_into(&mut self.message),
            name => self.fields.push((name, format!("{value:?}"), value.into())),
        }
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.fields.push((field.name(), value.to_string(), value.into()));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.fields.push((field.name(), value.to_string(), value.into()));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.fields.push((field.name(), value.to_string(), value.into()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOSTILE: &str = "a\n2026-01-01T00:00:00Z ERROR b\r\x1b[2K\u{85}\u{2028}\u{202e}\"ü";

    fn logged(format: LogFormat) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().event_format(Formatter { format, is_terminal: false });
        tracing::subscriber::with_default(subscriber.with_writer(file.reopen().unwrap()).finish(), || {
            tracing::info!(group = %HOSTILE, client = HOSTILE, count = 3, level = "forged", "of {HOSTILE}");
        });
        let text = std::fs::read_to_string(file.path()).unwrap();
        let line = text.strip_suffix('\n').unwrap();
        assert!(line.chars().all(|c| c == 'ü' || (' '..='~').contains(&c)), "{line:?}");
        line.to_owned()
    }

    #[test]
    fn a_long_name_is_cut_out_of_its_line() {
        let mut content = Content::of(&format!("group x{} has no members", "ü".repeat(15_000)));
        content.shorten();
        let message = content.message;
        assert!(
            message.len() < MAX_TEXT_BYTES + 40 && message.starts_with("group x") && message.ends_with("no members")
        );
    }

    #[test]
    fn text_of_clients_cannot_break_or_forge_a_line() {
        let text = logged(LogFormat::Text);
        assert!(text.contains("Z  INFO of a\\n2026") && text.ends_with(" count=3 level=\"forged\""), "{text}");
        let json: Value = serde_json::from_str(&logged(LogFormat::Json)).unwrap();
        assert_eq!([&json["level"], &json["group"], &json["client"]], ["INFO", HOSTILE, HOSTILE]);
        assert_eq!((json["count"].as_i64(), json["message"].as_str()), (Some(3), Some(&*format!("of {HOSTILE}"))));
    }
}
