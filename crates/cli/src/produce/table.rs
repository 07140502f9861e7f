//! CSV with a header row. Each row becomes a JSON object, and each column has one type in all rows of all files.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use clap::Args;
use csv::StringRecord;
use regex::Regex;
use serde_json::Value;

use super::input::Input;
use super::lines::Texts;
use super::reader::Reader;
use super::rows::{Rows, named_delimiter};

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The rows by which the delimiter is recognized.
const SAMPLE_ROWS: usize = 20;
/// The fewest digits of an international phone number.
const PHONE_DIGITS: usize = 7;
const TITLE_HINT: &str = "the first row must name all columns, so remove any title above it";

#[derive(Debug, Clone, Default, Args)]
pub struct TableArguments {
    /// The delimiter of --csv. By default, the comma, semicolon, tab or | is recognized.
    #[arg(long, value_name = "CHARACTER", value_parser = delimiter)]
    pub delimiter: Option<u8>,
    /// The decimal mark of --csv: a comma or a point, for numbers such as 1.234,50 or 1,234.50.
    #[arg(long, value_name = "MARK", value_parser = [",", "."], hide_possible_values = true)]
    pub decimal_mark: Option<String>,
    /// Keep this column of --csv as text, even if it looks like numbers; may be repeated.
    #[arg(long, value_name = "NAME")]
    pub text_column: Vec<String>,
    /// Read quotes in --csv as ordinary text, as many tab-separated files need.
    #[arg(long)]
    pub no_quotes: bool,
}

fn delimiter(text: &str) -> Result<u8, &'static str> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n".contains(byte) => Ok(*byte),
        _ => Err("expected one ASCII character, or tab"),
    }
}

/// What a first pass has learned about a file.
#[derive(Default)]
pub struct Table {
    delimiter: u8,
    columns: Vec<Column>,
    /// Blanks around the names show that the file is padded for reading.
    is_padded: bool,
    warnings: Vec<String>,
}

impl Table {
    pub fn scan(input: &Input, reader: &Reader) -> Result<Table, String> {
        let has_quotes = !reader.table.no_quotes;
        let delimiter = reader.table.delimiter.map_or_else(|| recognize_delimiter(input, has_quotes), Ok)?;
        let mut rows = Rows::of(input, delimiter, has_quotes)?;
        let Some((header_line, header)) = rows.next()? else {
            return Ok(Table { delimiter, warnings: rows.warnings().collect(), ..Table::default() });
        };
        let is_padded = rows.is_padded() || header.iter().skip(1).any(|name| name.starts_with(' '));
        let mut columns = columns(&header, reader)?;
        while let Some((line, row)) = rows.next()? {
            check_row(&row, &header).map_err(|why| format!("line {line}: {why}"))?;
            columns.iter_mut().for_each(|column| column.note(&row[column.index], line, reader));
        }
        columns.iter_mut().for_each(Column::recognize_phone_numbers);
        let mut warnings = Vec::from_iter(rows.warnings());
        if !is_evident_header(&columns, reader) {
            let names = raftsman_types::listed(columns.iter().map(|column| format!("{:?}", column.name)), 10);
            warnings.push(format!(
                "line {header_line} is taken for the field names {names}; if it is data, add a header row"
            ));
        }
        Ok(Table { delimiter, columns, is_padded, warnings })
    }

    /// Gives the columns of the same name one type.
    pub fn share_types(tables: &mut [Table]) {
        let mut types = BTreeMap::new();
        for column in tables.iter().flat_map(|table| &table.columns) {
            let (are_numbers, are_booleans) = types.entry(column.name.clone()).or_insert((true, true));
            *are_numbers &= column.are_numbers;
            *are_booleans &= column.are_booleans;
        }
        for Table { columns, warnings, .. } in tables {
            for column in columns {
                let was_typed = column.is_typed();
                (column.are_numbers, column.are_booleans) = types[&column.name];
                if was_typed && !column.is_typed() {
                    warnings.push(format!("the column {:?} is text because of its cells in another file", column.name));
                }
            }
        }
    }

    /// Calls `emit` with the line number and the JSON of each row.
    pub fn read(
        &self,
        input: &Input,
        reader: &Reader,
        warn: &dyn Fn(String),
        emit: &mut dyn FnMut(usize, String) -> Result<(), String>,
    ) -> Result<(), String> {
        self.columns
            .iter()
            .try_for_each(|column| column.check(self.delimiter, reader.table.decimal_mark.as_deref()))?;
        self.warnings.iter().cloned().for_each(warn);
        let mut rows = Rows::of(input, self.delimiter, !reader.table.no_quotes)?;
        rows.next()?;
        while let Some((line, row)) = rows.next()? {
            let members = self.columns.iter().map(|column| {
                let cell = row.get(column.index).unwrap_or_default();
                let json = column.json(if self.is_padded { cell.trim() } else { cell }, reader);
                format!("{}:{json}", Value::from(&*column.name))
            });
            emit(line, format!("{{{}}}", Vec::from_iter(members).join(",")))?;
        }
        Ok(())
    }
}

/// Whether the first row is clearly a header: a flag or the schema names one of its columns, or all names are words and
/// at least one column contains numbers or booleans.
fn is_evident_header(columns: &[Column], reader: &Reader) -> bool {
    let is_word = |name: &str| {
        name.starts_with(|it: char| it.is_alphabetic() || it == '_')
            && !matches!(&*name.to_lowercase(), "true" | "false" | "null" | "none" | "n/a" | "na" | "nan")
            && reader.null_marker.as_deref() != Some(name)
    };
    columns.iter().any(|column| column.is_text || reader.key_field.as_ref() == Some(&column.name))
        || (columns.iter().any(Column::is_typed) && columns.iter().all(|column| is_word(&column.name)))
}

fn recognize_delimiter(input: &Input, has_quotes: bool) -> Result<u8, String> {
    if let Some(&[named]) = Texts::of(input)?.next_text()?.as_deref().and_then(named_delimiter) {
        return Ok(named);
    }
    let (mut in_header, mut in_all) = (Vec::new(), Vec::new());
    for delimiter in DELIMITERS {
        let (mut rows, mut widths) = (Rows::of(input, delimiter, has_quotes)?, Vec::new());
        // With the right delimiter, the error comes up again.
        while widths.len() < SAMPLE_ROWS
            && let Ok(Some((_, row))) = rows.next()
        {
            widths.push(row.len());
        }
        if let [first @ (2..), rest @ ..] = &widths[..] {
            if rest.iter().all(|width| width == first) { in_all.push(delimiter) } else { in_header.push(delimiter) }
        } else if matches!(&widths[..], [1, second @ (2..), rest @ ..] if rest.iter().all(|width| width == second)) {
            // A title above the header, which must not pass for the name of a single column.
            in_header.push(delimiter);
        }
    }
    match in_all[..] {
        [] => Ok(in_header.first().copied().unwrap_or(b',')),
        [delimiter] => Ok(delimiter),
        [a, b, ..] => Err(format!("the delimiter may be {:?} or {:?}; add --delimiter", char::from(a), char::from(b))),
    }
}

fn columns(header: &StringRecord, reader: &Reader) -> Result<Vec<Column>, String> {
    let plain = |name: &str| name.replace('_', "").to_lowercase();
    let mut columns: Vec<Column> = Vec::new();
    for (index, name) in header.iter().map(str::trim).enumerate().filter(|(_, name)| !name.is_empty()) {
        if columns.iter().any(|column| column.name == name) {
            return Err(format!("two columns have the name {name:?}; rename one"));
        }
        if columns.is_empty() && number(name, None).is_some() {
            return Err(format!(
                "the first row starts with the number {name}; add a header row that names the columns"
            ));
        }
        // Protobuf's user_name is userName in JSON.
        let is_text = reader.table.text_column.iter().any(|text| text == name)
            || reader.text_fields.iter().flatten().any(|field| plain(field) == plain(name));
        let name = name.to_owned();
        columns.push(Column {
            index,
            name,
            is_text,
            are_numbers: !is_text,
            are_booleans: !is_text,
            ..Column::default()
        });
    }
    match reader.table.text_column.iter().find(|name| columns.iter().all(|column| column.name != **name)) {
        Some(name) => Err(format!("--text-column {name} names no column")),
        None => Ok(columns),
    }
}

fn check_row(row: &StringRecord, header: &StringRecord) -> Result<(), String> {
    let is_named = |index: usize| header.get(index).is_some_and(|name| !name.trim().is_empty());
    if let Some(index) = (0..row.len()).find(|index| !is_named(*index) && !row[*index].trim().is_empty()) {
        let remedy = "and put cells that contain the delimiter in quotes";
        return Err(format!("column {} has no name; {TITLE_HINT}, {remedy}", index + 1));
    }
    if (row.len()..header.len()).any(is_named) {
        return Err(format!("the row has {} of {} cells; complete or remove it", row.len(), header.len()));
    }
    if header.len() > 1 && row == header {
        return Err("the header row is repeated; remove it, or name each file as an argument".to_owned());
    }
    Ok(())
}

#[derive(Debug, Default)]
struct Column {
    index: usize,
    name: String,
    /// Whether a flag or the schema declares the column as text.
    is_text: bool,
    /// Whether all cells so far are empty or numbers in some notation.
    are_numbers: bool,
    are_booleans: bool,
    /// The line and text of the first number that can be parsed only with a different decimal mark setting.
    localized: Option<(usize, String)>,
    /// The same for a number such as 1.234, as long as no other cell shows that the point is a decimal mark.
    like_thousands: Option<(usize, String)>,
    has_decimal_point: bool,
    /// How many more cells are numbers than not.
    surplus_of_numbers: i64,
    /// The first cell that is no number.
    other: Option<(usize, String)>,
    /// Whether a cell such as 0150 shows that the column holds codes rather than numbers.
    has_codes: bool,
    /// The most digits of an integer with a plus.
    digits_after_plus: usize,
    has_other_numbers: bool,
    has_negative_numbers: bool,
}

static LOCALIZED: LazyLock<[Regex; 2]> = LazyLock::new(|| {
    [(r"\.", ","), (",", r"\.")].map(|(mark, group)| {
        let grouped = format!("[1-9][0-9]{{0,2}}(?:[{group}'’ \u{a0}\u{202f}][0-9]{{3}})+");
        Regex::new(&format!("^[-−]?(?:0|[1-9][0-9]*|{grouped})(?:{mark}[0-9]+)?$")).expect("the pattern is valid")
    })
});

/// Spells +5 as 5, and .5 as 0.5.
fn usual_spelling(cell: &str) -> String {
    let (sign, rest) = cell.split_at(cell.strip_prefix(['+', '-', '−']).map_or(0, |rest| cell.len() - rest.len()));
    let sign = if sign == "+" && !rest.starts_with(['-', '−']) { "" } else { sign };
    [sign, if rest.starts_with(['.', ',']) { "0" } else { "" }, rest].concat()
}

/// The cell as a JSON number. A leading zero makes it a code, such as a postal code.
fn number(cell: &str, mark: Option<&str>) -> Option<String> {
    let cell = &*usual_spelling(cell);
    if let Some(mark) = mark
        && LOCALIZED[usize::from(mark == ",")].is_match(cell)
    {
        let digits =
            cell.replace('−', "-").replace(|it: char| !it.is_ascii_digit() && it != '-' && !mark.contains(it), "");
        return Some(digits.replace(',', "."));
    }
    // Without a point or a sign, 12e3 is more likely an ID.
    let has_bare_exponent = cell.contains(['e', 'E']) && !cell.contains(['.', '+', '-']);
    let is_json = !has_bare_exponent && serde_json::from_str::<serde_json::Number>(cell).is_ok();
    (is_json && (mark != Some(",") || !cell.contains('.'))).then(|| cell.to_owned())
}

impl Column {
    /// Whether it has numbers or booleans. An empty column could have both.
    fn is_typed(&self) -> bool {
        self.are_numbers != self.are_booleans
    }

    fn note(&mut self, cell: &str, line: usize, reader: &Reader) {
        let (cell, mark) = (cell.trim(), reader.table.decimal_mark.as_deref());
        if cell.is_empty() || reader.null_marker.as_deref() == Some(cell) {
            return;
        }
        self.are_booleans &= cell.eq_ignore_ascii_case("true") || cell.eq_ignore_ascii_case("false");
        if self.is_text {
            return;
        }
        let example = || (line, cell.to_owned());
        self.surplus_of_numbers += 1;
        let Some(json) = number(cell, mark) else {
            let usual = usual_spelling(cell);
            // Groups of digits between plain blanks may be a phone number.
            let has_mark = usual.contains(|it: char| !it.is_ascii_digit() && it != ' ' && it != '.');
            if number(cell, None).is_some() || (has_mark && LOCALIZED.iter().any(|pattern| pattern.is_match(&usual))) {
                self.localized.get_or_insert_with(example);
                return;
            }
            self.are_numbers = false;
            self.surplus_of_numbers -= 2;
            self.has_codes |= usual.bytes().all(|byte| byte.is_ascii_digit());
            self.other.get_or_insert_with(example);
            return;
        };
        if cell.starts_with('+') && !json.contains('.') {
            self.digits_after_plus = self.digits_after_plus.max(json.len());
        } else {
            self.has_other_numbers = true;
            self.has_negative_numbers |= json.starts_with('-');
        }
        if mark.is_none() && cell.contains('.') {
            self.has_decimal_point |= !LOCALIZED[1].is_match(&usual_spelling(cell));
            self.like_thousands.get_or_insert_with(example);
        }
    }

    /// A plus belongs to a phone number or a calling code, unless other cells show that it is a sign.
    fn recognize_phone_numbers(&mut self) {
        let is_sign = self.has_negative_numbers || (self.has_other_numbers && self.digits_after_plus < PHONE_DIGITS);
        if self.digits_after_plus > 0 && !is_sign {
            (self.are_numbers, self.has_codes) = (false, true);
        }
    }

    fn check(&self, delimiter: u8, mark: Option<&str>) -> Result<(), String> {
        if let Some((line, cell)) = self.other.as_ref().filter(|_| self.surplus_of_numbers > 0 && !self.has_codes) {
            return Err(format!(
                "line {line}: the column {name:?} has numbers, but also {cell:?}; correct or remove the row, read the \
                 cell as null with --null-marker, or add --text-column {name:?}",
                name = self.name
            ));
        }
        // Spreadsheets use the semicolon where the comma is the decimal mark.
        let unclear = self.like_thousands.as_ref().filter(|_| delimiter == b';' && !self.has_decimal_point);
        match (self.localized.as_ref().or(unclear).filter(|_| self.are_numbers), mark) {
            (None, _) => Ok(()),
            (Some((line, cell)), Some(mark)) => Err(format!(
                "line {line}: the number {cell} contradicts --decimal-mark {mark} so correct one of them, or keep it \
                 as text with --text-column {:?}",
                self.name
            )),
            (Some((line, cell)), None) => Err(format!(
                "line {line}: the number {cell} depends on the locale; name the file's decimal mark with \
                 --decimal-mark , or --decimal-mark . or keep it as text with --text-column {:?}",
                self.name
            )),
        }
    }

    fn json(&self, cell: &str, reader: &Reader) -> String {
        let trimmed = cell.trim();
        // A schema's dates and enums have no empty text.
        let is_text = self.is_text || !(self.are_numbers || self.are_booleans || reader.text_fields.is_some());
        if reader.null_marker.as_deref() == Some(trimmed) || (trimmed.is_empty() && !is_text) {
            "null".to_owned()
        } else if self.are_booleans {
            trimmed.to_ascii_lowercase()
        } else {
            let number = self.are_numbers.then(|| number(trimmed, reader.table.decimal_mark.as_deref())).flatten();
            number.unwrap_or_else(|| Value::from(cell).to_string())
        }
    }
}
