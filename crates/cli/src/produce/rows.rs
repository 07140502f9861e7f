//! The rows of a CSV file. The parser accepts any quotes, so each row is also compared with its text.

use std::io::{self, Read};

use csv::{ReaderBuilder, StringRecord};
use raftsman_kafka_tools::console_producer::Lines;
use regex::{Captures, Regex};

use super::input::Input;
use super::lines::{text, unreadable};

/// A sentinel row that is appended to the input. If it ends up inside a cell, a quote was not closed, which the parser
/// does not report.
const END: &str = "\0";
const QUOTE_REMEDY: &str = "if quotes are ordinary text in this file, add --no-quotes";

/// The rows that are not empty.
pub struct Rows {
    parser: csv::Reader<Decoded>,
    /// The line numbers of the rows that were skipped because all their cells are empty. Blank lines are not included.
    empty: Vec<usize>,
    /// The lines of the rows with a cell that could also be several rows.
    merged: Vec<usize>,
}

impl Rows {
    pub fn of(input: &Input, delimiter: u8, has_quotes: bool) -> Result<Rows, String> {
        let text = Decoded {
            lines: input.open().and_then(Lines::new).map_err(unreadable)?,
            delimiter: delimiter.into(),
            has_quotes,
            quoted_cell: None,
            row: io::Cursor::default(),
            first_line: 0,
            is_padded: false,
            has_ended: false,
        };
        let mut builder = ReaderBuilder::new();
        builder.delimiter(delimiter).quoting(has_quotes).has_headers(false).flexible(true);
        Ok(Rows { parser: builder.from_reader(text), empty: Vec::new(), merged: Vec::new() })
    }

    /// A row with the number of its first line.
    pub fn next(&mut self) -> Result<Option<(usize, StringRecord)>, String> {
        let mut row = StringRecord::new();
        while self.parser.read_record(&mut row).map_err(|error| error.to_string())? && row.as_slice() != END {
            let text = std::mem::take(&mut self.parser.get_mut().row).into_inner();
            let Decoded { first_line: line, delimiter, .. } = *self.parser.get_ref();
            if row.as_slice().contains(END) {
                return Err(format!("line {line}: a quote is not closed; {QUOTE_REMEDY}"));
            }
            for cell in row.iter().filter(|cell| cell.contains(['\n', '\r'])) {
                let is_quoted = |cell: &str| text.contains(&format!("\"{}\"", cell.replace('"', "\"\"")));
                if !is_quoted(cell) && !is_quoted(cell.trim_end_matches(' ')) {
                    return Err(format!("line {line}: a quote ends inside a cell of a later line; {QUOTE_REMEDY}"));
                }
                if cell.matches(delimiter).count() + 1 >= row.len() {
                    self.merged.push(line);
                }
            }
            if !row.as_slice().trim().is_empty() {
                return Ok(Some((line, row)));
            }
            if row.len() > 1 || text.contains('"') {
                self.empty.push(line);
            }
        }
        Ok(None)
    }

    /// Whether blanks have been removed around a quoted cell.
    pub fn is_padded(&self) -> bool {
        self.parser.get_ref().is_padded
    }

    /// Warnings about the rows that have been read so far.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let merged = format!("quotes join lines that look like rows into one cell; {QUOTE_REMEDY}");
        [(&self.empty, "a row of empty cells is skipped".to_owned()), (&self.merged, merged)]
            .into_iter()
            .filter(|(lines, _)| !lines.is_empty())
            .map(|(lines, what)| format!("line {}: {what}", raftsman_types::listed(lines, 10)))
    }
}

/// Excel's first line `sep=;`.
pub fn named_delimiter(line: &str) -> Option<&[u8]> {
    line.trim_matches(['"', '\r', '\n']).strip_prefix("sep=").map(str::as_bytes).filter(|rest| rest.len() == 1)
}

/// The input as UTF-8, followed by [`END`]. The parser gets one line at a time, and so never reads beyond its row.
struct Decoded {
    lines: Lines<'static>,
    delimiter: char,
    has_quotes: bool,
    /// Compiled on first use, because few files need it.
    quoted_cell: Option<Regex>,
    /// The text of the current row.
    row: io::Cursor<String>,
    first_line: usize,
    is_padded: bool,
    has_ended: bool,
}

impl Decoded {
    fn add_line(&mut self) -> Result<(), String> {
        let line = self.lines.next_with_end().map_err(unreadable)?;
        let number = self.lines.number();
        self.has_ended = line.is_none();
        let mut line = line.map_or(Ok(END.to_owned()), |line| text(line, number))?;
        if !line.ends_with(['\n', '\r']) {
            line.push('\n');
        }
        if self.row.get_ref().is_empty() {
            if line.starts_with(['\n', '\r']) || (number == 1 && named_delimiter(&line).is_some()) {
                return Ok(());
            }
            self.first_line = number;
            line = self.remove_padding(line);
        }
        self.row.get_mut().push_str(&line);
        Ok(())
    }

    /// In `"Ann", "Oslo"`, the parser would take the second pair of quotes for text.
    fn remove_padding(&mut self, line: String) -> String {
        if !self.has_quotes || self.delimiter == ' ' || !line.contains(" \"") {
            return line;
        }
        let quoted_cell = self.quoted_cell.get_or_insert_with(|| {
            let pattern = format!(r#"(^|\x{:02x}) *("(?:[^"]|"")*(?:"|$)) *"#, u32::from(self.delimiter));
            Regex::new(&pattern).expect("the pattern is valid")
        });
        let unpadded = quoted_cell.replace_all(&line, |cell: &Captures<'_>| {
            let rest = &line[cell.get(0).map_or(0, |all| all.end())..];
            let is_whole = rest.is_empty() || rest.starts_with([self.delimiter, '\r', '\n']);
            if is_whole { [&cell[1], &cell[2]].concat() } else { cell[0].to_owned() }
        });
        self.is_padded |= unpadded != line;
        unpadded.into_owned()
    }
}

impl Read for Decoded {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.row.position() >= self.row.get_ref().len() as u64 && !self.has_ended {
            self.add_line().map_err(io::Error::other)?;
        }
        self.row.read(buffer)
    }
}
