//! Tables as Kafka's tools print them. On a terminal they are made to fit it.

use std::io::{IsTerminal, stdout};

use crate::output::say;

/// The width that is assumed if the terminal does not report its width.
const USUAL_WIDTH: usize = 80;
/// Columns are not shortened below this.
const MIN_WIDTH: usize = 12;

/// The format of a table in a file or pipe, where scripts parse it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableStyle {
    /// Columns are separated by a space, as with Java's `%-15s %-10s`. The last column is not padded.
    Blanks,
    /// Each column is followed by a tab, as in Kafka's newer tools.
    Tabs,
}

/// A table under construction.
#[derive(Debug, Clone)]
pub struct Table {
    style: TableStyle,
    /// The title and least width of each column.
    columns: Vec<(&'static str, usize)>,
    rows: Vec<Vec<String>>,
}

impl Table {
    /// An empty table. Columns are at least as wide as their titles.
    pub fn new(style: TableStyle, columns: &[(&'static str, usize)]) -> Table {
        Table { style, columns: columns.to_vec(), rows: Vec::new() }
    }

    /// Adds a row, with a text for each column.
    pub fn push<const N: usize>(&mut self, row: [String; N]) {
        debug_assert_eq!(N, self.columns.len());
        self.rows.push(row.into());
    }

    /// Adds a row, with a text for each column.
    pub fn push_row(&mut self, row: Vec<String>) {
        debug_assert_eq!(row.len(), self.columns.len());
        self.rows.push(row);
    }

    pub fn print(&self) {
        let lines = if stdout().is_terminal() { self.fitting(terminal_width()) } else { self.lines() };
        lines.iter().for_each(|line| say!("{line}"));
    }

    /// The lines as Kafka's tool prints them.
    pub fn lines(&self) -> Vec<String> {
        let widths = self.widths(true);
        let titles: Vec<String> = self.columns.iter().map(|(title, _)| (*title).to_owned()).collect();
        let last = widths.len() - 1;
        let line = |row: &Vec<String>| -> String {
            let cells = row.iter().zip(&widths).enumerate();
            let cells = cells.map(|(i, (cell, width))| match self.style {
                TableStyle::Tabs => format!("{cell:width$}\t"),
                TableStyle::Blanks if i == last => cell.clone(),
                TableStyle::Blanks => format!("{cell:width$} "),
            });
            cells.collect()
        };
        std::iter::once(&titles).chain(&self.rows).map(line).collect()
    }

    /// The lines for a terminal: values that are the same in all rows are printed above the table,
    /// and long texts are shortened if necessary.
    fn fitting(&self, width: usize) -> Vec<String> {
        let mut widths = self.widths(false);
        let mut shown: Vec<usize> = (0..widths.len()).collect();
        let mut lines = Vec::new();
        let total = |shown: &[usize], widths: &[usize]| shown.iter().map(|i| widths[*i] + 2).sum::<usize>();
        if let Some(first) = self.rows.first() {
            for i in 0..widths.len() {
                if total(&shown, &widths) <= width + 2 || shown.len() == 1 {
                    break;
                }
                if self.rows.iter().all(|row| row[i] == first[i]) {
                    shown.retain(|column| *column != i);
                    lines.push(format!("{}: {}", self.columns[i].0, first[i]));
                }
            }
        }
        while total(&shown, &widths) > width + 2 {
            let can_shrink = |i: &usize| widths[*i] > self.columns[*i].0.len().max(MIN_WIDTH);
            let Some(longest) = shown.iter().copied().filter(can_shrink).max_by_key(|i| widths[*i]) else { break };
            widths[longest] -= 1;
        }
        let titles: Vec<String> = self.columns.iter().map(|(title, _)| (*title).to_owned()).collect();
        for row in std::iter::once(&titles).chain(&self.rows) {
            let cells = shown.iter().map(|i| format!("{:1$}", shortened(&row[*i], widths[*i]), widths[*i]));
            lines.push(cells.collect::<Vec<_>>().join("  ").trim_end().to_owned());
        }
        lines
    }

    fn widths(&self, at_least: bool) -> Vec<usize> {
        let columns = self.columns.iter().enumerate();
        let width = |(i, (title, least)): (usize, &(&str, usize))| {
            let cells = self.rows.iter().map(|row| row[i].chars().count());
            cells.max().unwrap_or(0).max(title.len()).max(if at_least { *least } else { 0 })
        };
        columns.map(width).collect()
    }
}

fn shortened(text: &str, width: usize) -> String {
    match text.chars().count() > width {
        true => text.chars().take(width.saturating_sub(1)).chain(['…']).collect(),
        false => text.to_owned(),
    }
}

fn terminal_width() -> usize {
    let told = rustix::termios::tcgetwinsize(stdout()).map_or(0, |size| usize::from(size.ws_col));
    if told == 0 { USUAL_WIDTH } else { told }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(style: TableStyle) -> Table {
        let mut table = Table::new(style, &[("GROUP", 8), ("TOPIC", 0), ("CONSUMER-ID", 0)]);
        for topic in ["orders", "t"] {
            table.push(["g".to_owned(), topic.to_owned(), "consumer-1-3fa85f64-5717".to_owned()]);
        }
        table
    }

    #[test]
    fn scripts_get_kafkas_columns() {
        assert_eq!(
            table(TableStyle::Blanks).lines(),
            [
                "GROUP    TOPIC  CONSUMER-ID",
                "g        orders consumer-1-3fa85f64-5717",
                "g        t      consumer-1-3fa85f64-5717"
            ]
        );
        assert_eq!(table(TableStyle::Tabs).lines()[0], "GROUP   \tTOPIC \tCONSUMER-ID             \t");
    }

    #[test]
    fn terminals_get_what_fits() {
        let table = table(TableStyle::Blanks);
        assert_eq!(table.fitting(80)[1], "g      orders  consumer-1-3fa85f64-5717");
        let narrow = table.fitting(20);
        assert_eq!(narrow[..3], ["GROUP: g", "CONSUMER-ID: consumer-1-3fa85f64-5717", "TOPIC"]);
        let mut long = Table::new(TableStyle::Tabs, &[("A", 0), ("B", 0)]);
        long.push(["a".repeat(30), "b".to_owned()]);
        long.push(["c".repeat(30), "d".to_owned()]);
        assert_eq!(long.fitting(20)[1], format!("{}…  b", "a".repeat(16)));
    }
}
