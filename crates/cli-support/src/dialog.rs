//! Tables, JSON and confirmation prompts of Raftsman's own commands.

use std::io::{IsTerminal, Write, stderr, stdin};

use serde_json::{Value, json};

use crate::failure::Failure;
use crate::kafka::{Table, TableStyle};
use crate::output::say;

/// Asks before a destructive action, if the input is a terminal.
///
/// # Errors
/// The user has declined.
pub fn confirm(is_confirmed: bool, question: &str) -> Result<(), Failure> {
    if is_confirmed || !stdin().is_terminal() {
        return Ok(());
    }
    let mut response = String::new();
    let asked = write!(stderr(), "{question}? [y/N] ").and_then(|()| stdin().read_line(&mut response));
    asked.map_err(Failure::system("cannot ask for confirmation"))?;
    match response.trim().to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::Message("Canceled. Nothing was changed.".to_owned())),
    }
}

/// Control characters, and those that reverse the direction of the following text.
fn is_unprintable(character: char) -> bool {
    character.is_control() || matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Escapes the characters that would break a line or control the terminal.
pub fn printable(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if is_unprintable(character) { escaped.extend(character.escape_debug()) } else { escaped.push(character) }
    }
    escaped
}

// Prints the same values as JSON or as tables. The column `END-OFFSET` shows the member `end_offset`.
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Format {
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

impl Format {
    pub fn rows(self, titles: &[&'static str], rows: &[Value]) {
        if self.json {
            return say!("{}", Format::json_line(&rows.into()));
        }
        table_lines(titles, rows).iter().for_each(|line| say!("{line}"));
    }

    /// Formats a value as one line of JSON. Also escapes the terminal control characters that JSON leaves unescaped.
    pub fn json_line(value: &Value) -> String {
        let mut line = String::new();
        for character in value.to_string().chars() {
            if is_unprintable(character) {
                line += &format!("\\u{:04x}", character as u32)
            } else {
                line.push(character)
            }
        }
        line
    }

    /// Prints an object. Each section names a member that is a list, and the columns of that list.
    pub fn sections(self, object: &Value, titles: &[&'static str], sections: &[(&str, &[&'static str])]) {
        if self.json {
            return say!("{}", Format::json_line(object));
        }
        self.rows(titles, std::slice::from_ref(object));
        self.lists(object, sections);
    }

    /// Prints the sections of an object as tables.
    pub fn lists(self, object: &Value, sections: &[(&str, &[&'static str])]) {
        for (member, titles) in sections {
            if let Some(rows) = object[member].as_array().filter(|rows| !rows.is_empty()) {
                say!("");
                self.rows(titles, rows);
            }
        }
    }

    /// Reports a change, as in `Created topic orders.`
    pub fn done(self, verb: &str, kind: &str, name: &str) {
        match self.json {
            true => say!("{}", json!({ kind: name, "result": verb.to_ascii_lowercase() })),
            false => say!("{verb} {kind} {name}."),
        }
    }
}

/// Names are never shortened, because people copy them into the next command.
pub fn table_lines(titles: &[&'static str], rows: &[Value]) -> Vec<String> {
    let mut table = Table::new(TableStyle::Blanks, &Vec::from_iter(titles.iter().map(|title| (*title, 0))));
    let members = Vec::from_iter(titles.iter().map(|title| title.to_ascii_lowercase().replace('-', "_")));
    for row in rows {
        table.push_row(members.iter().map(|member| cell(&row[member])).collect());
    }
    table.lines()
}

fn cell(value: &Value) -> String {
    let text = match value {
        Value::Null => String::new(),
        Value::String(text) => printable(text),
        Value::Array(items) => Vec::from_iter(items.iter().map(cell)).join(","),
        other => other.to_string(),
    };
    if text.is_empty() { "-".to_owned() } else { text }
}
