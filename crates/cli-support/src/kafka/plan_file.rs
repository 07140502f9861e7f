//! CSV files with offsets, as `kafka-consumer-groups --export` writes them and spreadsheets save
//! them again.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use raftsman_config::read_text;
use raftsman_types::TopicPartition;

use crate::failure::Failure;

/// The columns in the order of a file without a header.
const COLUMNS: [&str; 4] = ["group", "topic", "partition", "offset"];
/// If two separators fit a file equally well, the one that occurs first is used.
const SEPARATORS: [u8; 4] = *b"|,;\t";
const EXPECTED: &str = "expected topic,partition,offset or group,topic,partition,offset";

/// Offsets by group; the group is empty in a file that has no column for it.
pub type OffsetPlan = BTreeMap<String, BTreeMap<TopicPartition, i64>>;

/// Reads a file with offsets. `groups` are the groups that the file is meant for. If a column could hold either groups
/// or topics, these names decide.
///
/// # Errors
/// It cannot be read or has no offsets, or a line is wrong.
pub fn read_plan(path: &Path, groups: &[&str]) -> Result<OffsetPlan, Failure> {
    let shown = path.display();
    let text = read_text(path).map_err(Failure::system(format!("cannot read {shown}")))?;
    parse_plan(&text, groups).map_err(|reason| Failure::Usage(format!("{shown}: {reason}")))
}

/// A line that is not blank.
struct Row<'a> {
    number: usize,
    line: &'a str,
    /// The cells of the line, without trailing empty cells.
    cells: Vec<String>,
}

/// Where the cells of [`COLUMNS`] are in a row.
struct Layout {
    columns: [Option<usize>; 4],
    /// Cells beyond this many have no title.
    width: usize,
}

/// Parses lines of `[group,]topic,partition,offset`. Semicolons and tabs are also accepted as separators. A header
/// may name the columns, and extra columns may follow the offset.
fn parse_plan(text: &str, groups: &[&str]) -> Result<OffsetPlan, String> {
    let text = text.replace("\r\n", "\n");
    let lines = text.split(['\n', '\r']).zip(1..);
    let full_rows = |separator: &u8| lines.clone().filter(|(line, _)| cells(line, *separator).len() >= 3).count();
    let fit = |separator: &u8| (full_rows(separator), Reverse(text.find(char::from(*separator)).unwrap_or(usize::MAX)));
    let separator = SEPARATORS.into_iter().max_by_key(fit).unwrap_or(b',');
    let rows = lines.map(|(line, number)| Row { number, line, cells: cells(line, separator) });
    let rows = Vec::from_iter(rows.filter(|row| !row.cells.is_empty()));
    let (layout, rows) = layout(&rows, groups)?;
    let mut plan = OffsetPlan::new();
    for row in rows {
        let wrong = |why: &str| format!("line {}: {why}, got {:?}", row.number, row.line);
        let [group, topic, partition, offset] = layout.columns.map(|column| row.cells.get(column?));
        let topic = topic.filter(|name| !name.is_empty()).ok_or_else(|| wrong(EXPECTED))?;
        let partition = partition.and_then(|cell| whole(cell)?.try_into().ok()).ok_or_else(|| wrong(EXPECTED))?;
        let offset = offset.ok_or_else(|| wrong(EXPECTED))?;
        let offset = whole(offset).ok_or_else(|| wrong("expected an offset of digits only, like 1500"))?;
        let behind = layout.columns[3].and_then(|column| row.cells.get(column + 1));
        let may_be_cut = separator == b',' && row.cells.len() > layout.width && (0..1000).contains(&offset);
        if may_be_cut && behind.is_some_and(|cell| is_digits(cell, 3..=3)) {
            return Err(wrong("the offset may have a comma in it: write 1500 for 1,500, or add a header"));
        }
        let group = group.filter(|name| !name.is_empty()).cloned();
        let group = if layout.columns[0].is_some() { group.ok_or_else(|| wrong(EXPECTED))? } else { String::new() };
        let at = TopicPartition { topic: topic.as_str().into(), partition };
        if plan.entry(group).or_default().insert(at, offset).is_some_and(|earlier| earlier != offset) {
            return Err(wrong("an earlier line has another offset for this partition"));
        }
    }
    if plan.is_empty() { Err(format!("it has no offsets; {EXPECTED}")) } else { Ok(plan) }
}

fn cells(line: &str, separator: u8) -> Vec<String> {
    let reader = csv::ReaderBuilder::new().has_headers(false).delimiter(separator).from_reader(line.as_bytes());
    // One line of UTF-8 in memory has no errors.
    let record = reader.into_records().flatten().next().unwrap_or_default();
    let unquoted = |cell: &str| {
        let inner = ['"', '\''].into_iter().find_map(|quote| cell.strip_prefix(quote)?.strip_suffix(quote));
        inner.unwrap_or(cell).to_owned()
    };
    let mut cells = Vec::from_iter(record.iter().map(str::trim).map(unquoted));
    while cells.pop_if(|cell| cell.is_empty()).is_some() {}
    cells
}

/// Returns the layout, and the rows below the header.
fn layout<'a>(rows: &'a [Row<'a>], groups: &[&str]) -> Result<(Layout, &'a [Row<'a>]), String> {
    if let [Row { number, line, cells }, rest @ ..] = rows
        && cells.iter().all(|cell| whole(cell).is_none())
    {
        let columns = COLUMNS.map(|name| cells.iter().position(|cell| cell.eq_ignore_ascii_case(name)));
        // Other names could stand for any column, and the row could be mistyped data.
        return match columns[1..].iter().all(Option::is_some) {
            true => Ok((Layout { columns, width: cells.len() }, rest)),
            false => Err(format!(
                "line {number}: {EXPECTED}, or a header with these names; remove any title or `sep=` line, got {line:?}"
            )),
        };
    }
    let names_group = |row: &Row| match row.cells.as_slice() {
        [first, second, _, fourth, ..] => {
            whole(second).is_none() || (groups.contains(&first.as_str()) && whole(fourth).is_some())
        }
        _ => false,
    };
    let layout = match rows.iter().any(names_group) {
        true => Layout { columns: [Some(0), Some(1), Some(2), Some(3)], width: 4 },
        false => Layout { columns: [None, Some(0), Some(1), Some(2)], width: 3 },
    };
    Ok((layout, rows))
}

/// Parses an integer, which may be written as `1500.0` or `1,500`. `1.500` and `1.000` are rejected, because the point
/// could be either a decimal mark or a thousands separator.
fn whole(cell: &str) -> Option<i64> {
    let cell = [".0", ".00", ",0", ",00"].iter().find_map(|zeros| cell.strip_suffix(zeros)).unwrap_or(cell);
    let groups: Vec<&str> = cell.split([',', ' ', '\u{a0}', '\u{202f}', '\'', '\u{2019}', '_']).collect();
    let is_grouped = is_digits(groups[0], 1..=3) && groups[1..].iter().all(|group| is_digits(group, 3..=3));
    if is_grouped { groups.concat().parse().ok() } else { cell.parse().ok() }
}

fn is_digits(text: &str, count: RangeInclusive<usize>) -> bool {
    count.contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let plan = parse_plan(text, &["g"])?;
        let rows =
            plan.iter().flat_map(|(group, of)| of.iter().map(move |(at, offset)| format!("{group}:{at}={offset}")));
        Ok(rows.collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn plans_as_spreadsheets_save_them() {
        for text in [
            "a,0,5\nb,1,1500\n\n",
            "a;0;5\r\nb;1;1,500\r\n \r\n",
            "a\t0\t5\rb\t1\t1 500",
            "a,0.0,5.0\nb,1.0,1500.00",
            "\"a\",\"0\",\"5\"\n\n b , 1 ,\"1,500\",,\n,,\n",
            "Topic,Partition,Offset\na,0,5\nb,1,1500",
            "offset;partition;topic\n5;0;a\n1500;1;b",
            "topic,partition,offset,lag\na,0,5,100\nb,1,1500,0",
            "a,0,5,\"checked, twice\"\nb,1,1500",
            ",topic,partition,offset\n,a,0,5\n,b,1,1500",
            "a,0,5,17\nb,1,1500,180",
            "'a', 0, \"5\",\"x;y;z;w;v;u;t;s\"\nb,1,1500",
        ] {
            assert_eq!(read(text).as_deref(), Ok(":a-0=5 :b-1=1500"), "{text:?}");
        }
        assert_eq!(read("g1,a,0,5,note\ng2,a,0,6").as_deref(), Ok("g1:a-0=5 g2:a-0=6"));
        assert_eq!(read("g,7,0,500").as_deref(), Ok("g:7-0=500"), "a topic whose name is a number");
    }

    #[test]
    fn a_wrong_line_is_named() {
        for line in
            ["a,1", "a,x,5", "a,1,5.5", "a,1,1.5E+06", "a,1,1,500", "a,1,1.000", "a,1,\"1,50\"", "a,0,6", "Total"]
        {
            let error = read(&format!("a,0,5\r\n{line}")).unwrap_err();
            assert!(error.starts_with("line 2: "), "{line:?}: {error}");
        }
        for first in [
            "a 0 5",
            "Offsets, as of May 2026",
            "sep=,",
            "topic,partition,lag",
            "a,all,earliest",
            "topic,partition,lag,new offset",
        ] {
            assert!(read(&format!("{first}\na,1,7,1500")).unwrap_err().starts_with("line 1: "), "{first}");
        }
        assert!(read("a,0,x\na,1,5").unwrap_err().starts_with("line 1: "), "no title");
        assert!(read("a;0;5\na,1,5\na,2,5").unwrap_err().starts_with("line 1: "), "no title");
        assert!(read("topic,partition,offset\na,0,1,500").unwrap_err().starts_with("line 2: "));
        assert!(read("topic,partition,offset,note\na, 1, \"1,500\"").unwrap_err().starts_with("line 2: "));
        assert_eq!(["a,0,5,\"x;y;z\"", "a|0|5"].map(read), [Ok(":a-0=5".to_owned()), Ok(":a-0=5".to_owned())]);
        for text in ["", "topic,partition,offset\n"] {
            assert!(read(text).unwrap_err().contains("no offsets"), "{text:?}");
        }
    }
}
