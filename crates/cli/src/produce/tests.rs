//! Tables write `'` for `"`.

use std::cell::RefCell;
use std::path::Path;

use bytes::Bytes;
use raftsman_client::scan::Status;
use raftsman_client::{ConsumerRecord, ProducerRecord};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::input::Input;
use super::reader::Reader;
use crate::records::decoded::{Data, DecodedRecord, SCHEMA};
use crate::records::line;
use crate::records::line::UsesSchema;

fn file(name: &str, bytes: &[u8]) -> Input {
    let mut input = Input::loaded(bytes);
    input.path = Some(Path::new(name).into());
    input
}

/// The records and the warnings.
fn read_all(reader: &Reader, inputs: &[Input]) -> Result<(Vec<ProducerRecord>, String), String> {
    let mut records = Vec::new();
    let warnings = RefCell::new(String::new());
    let read = reader.read(inputs, &|warning| warnings.borrow_mut().push_str(&warning), &mut |draft| {
        assert!(!draft.uses_schema.contains(&UsesSchema::Always(None)));
        records.push(draft.record);
        Ok(())
    });
    read.map(|()| (records, warnings.take())).map_err(|failure| failure.to_string())
}

fn read(reader: &Reader, bytes: &[u8]) -> Result<Vec<ProducerRecord>, String> {
    read_all(reader, &[file("data", bytes)]).map(|(records, _)| records)
}

fn values_and_warnings(flags: &str, inputs: &[Input]) -> (Vec<Bytes>, String) {
    let (records, warnings) = read_all(&raftsman_cli_support::parse(flags.split_whitespace()), inputs).unwrap();
    (records.into_iter().filter_map(|record| record.value).collect(), warnings)
}

/// The records as `key=value` or `value`, joined by ` | `.
fn shown(flags: &str, bytes: &[u8]) -> Result<String, String> {
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).replace('"', "'");
    let records = read(&raftsman_cli_support::parse(flags.split_whitespace()), bytes)?.into_iter().map(|record| {
        let key = record.key.as_ref().map(|key| text(key) + "=").unwrap_or_default();
        key + &record.value.as_ref().map_or("tombstone".to_owned(), text)
    });
    Ok(Vec::from_iter(records).join(" | "))
}

/// The text as editors and spreadsheets save it.
fn as_saved(text: &str) -> [Vec<u8>; 6] {
    let windows = format!("\u{feff}{}\r\n\r\n", text.replace('\n', "\r\n"));
    let utf16 = |unit: fn(u16) -> [u8; 2]| windows.encode_utf16().flat_map(unit).collect();
    let (mac, with_end) = (text.replace('\n', "\r"), format!("{text}\n"));
    [text.into(), with_end.into(), mac.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), windows.clone().into()]
}

#[test]
fn files_give_the_same_records_however_they_were_saved() {
    let orders =
        "{'id':1,'city':'Köln','total':1250.50,'paid':true} | {'id':2,'city':'a, b','total':null,'paid':false}";
    for (flags, text, expected) in [
        ("", "a\n\n b \n[INFO] {\n}", "a |  b  | [INFO] { | }"),
        ("", "{'a': 1}\n{'broken':\n[1, 2]", "{'a': 1} | {'broken': | [1, 2]"),
        ("", "{'broken':", "{'broken':"),
        ("", "{\n  'a b': 1.10,\n\n  'c': ['\\' }', '\\\\' ]\n}", "{'a b':1.10,'c':['\\' }','\\\\']}"),
        ("", "{}\n{\n\t'a': 1\n}\n{'b': 2,\n 'c': 3}", "{} | {'a':1} | {'b':2,'c':3}"),
        ("", "{'id':1}\n{'id':2,\n\n 'a':3}", "{'id':1} | {'id':2,'a':3}"),
        ("", "{'a':[\n{'b':1}\n]}", "{'a':[{'b':1}]}"),
        ("", "{'broken':\n{'a':1}\n{\n{'a':2}", "{'broken': | {'a':1} | { | {'a':2}"),
        ("", "got\n{\n 'a': 1\n}\ndone", "got | { |  'a': 1 | } | done"),
        ("", "a\x02b\nc\x02d", "a\x02b | c\x02d"),
        ("", "started\nread \0 from a\nstopped", "started | read \0 from a | stopped"),
        ("", "<a>1</a>\n<a/>", "<a>1</a> | <a/>"),
        ("", "<13>failed\n at main", "<13>failed |  at main"),
        ("--csv", "a,b,c\n.5,+5,+47\n-.7,-5,+1", "{'a':0.5,'b':5,'c':'+47'} | {'a':-0.7,'b':-5,'c':'+1'}"),
        ("--csv", "a,b\n+5,+4722334455\n7,22334455", "{'a':5,'b':'+4722334455'} | {'a':7,'b':'22334455'}"),
        ("--csv --decimal-mark ,", "a;b\n,5;+1,5", "{'a':0.5,'b':1.5}"),
        ("--lines", "{\n 'a': 1\n}", "{ |  'a': 1 | }"),
        ("--key-separator : --null-marker X", "a:{\nb:X", "a={ | b=tombstone"),
        ("--key-field c.id", "{\n'c': {'id': 'ä'}\n}", "ä={'c':{'id':'ä'}}"),
        ("--json-array -k k", "[\n {'n': 9007199254740993},\n 2\n]", "k={'n':9007199254740993} | k=2"),
        ("--records", "{'key': 'a', 'value': null}\n{\n 'value': [1, 2]\n}", "a=tombstone | [1,2]"),
        ("--csv", "id,city,total,paid\n1,Köln,1250.50,true\n2,'a, b',,false", orders),
        ("--csv", "\nid\tcity\ttotal\tpaid\t\n1\tKöln\t1250.50\tTRUE\t\n\t\t\t\t\n2\ta, b\t\tFALSE\t", orders),
        ("--csv --decimal-mark ,", "sep=;\nid; city;total;paid\n1; Köln;1.250,50;true\n2;a, b;;false", orders),
        (
            "--csv --key-field zip",
            "zip,note\n0150,'a ''b'''\n1000,",
            "0150={'zip':'0150','note':'a \\'b\\''} | 1000={'zip':'1000','note':''}",
        ),
        ("--csv", "'a', 'b', c\n'Ann', 'Oslo, ''N''.' , x", "{'a':'Ann','b':'Oslo, \\'N\\'.','c':'x'}"),
        ("--csv", "a,b\n'x, ''y'', z', 'Hi' you", "{'a':'x, \\'y\\', z','b':' \\'Hi\\' you'}"),
        ("--csv --no-quotes", "a\tb\n1\t'x\n2\t5'", "{'a':1,'b':'\\'x'} | {'a':2,'b':'5\\''}"),
        ("--csv --text-column a --null-marker -", "a,b\n1,-\n2,3", "{'a':'1','b':null} | {'a':'2','b':3}"),
    ] {
        for bytes in as_saved(&text.replace('\'', "\"")) {
            assert_eq!(shown(flags, &bytes).as_deref(), Ok(expected), "{flags} {}", bytes.escape_ascii());
        }
    }
}

#[test]
fn ambiguous_files_get_a_message() {
    for (flags, text, reason) in [
        ("", "[\n {'a': 1}\n]", "--json-array"),
        ("", "{\n 'a': 1,\n}", "starts in line 1 is not valid: key must be a string in line 3"),
        ("", "{\n 'a': 1", "it does not end"),
        ("", "{\n 'a': 1\n},\n{\n 'a': 2\n}", "text follows it in line 3"),
        ("", "{\n 'a': 1\n}\n// end", "line 4 follows indented JSON"),
        ("", "{a: 1,\n b: 2}", "looks like indented JSON"),
        ("", "<?xml version='1.0'?>\n<a/>", "XML"),
        ("", "<!-- order -->\n<a>\n  <b/>\n</a>", "XML"),
        ("", "<a\n  id='1'>\n  <b/>\n</a>", "XML"),
        ("", "<a>\n  text\n</a>", "XML"),
        ("--csv --decimal-mark ,", "a;b\nx;1.5", "line 2: the number 1.5 contradicts --decimal-mark ,"),
        ("--csv --decimal-mark .", "a;b\nx;1,5", "contradicts"),
        ("--key-separator :", "a:1\n\nb", "line number 3"),
        ("--key-field id", "{'Id': 1}", "line 1: the value has no field id for --key-field; it has Id"),
        ("--json-array", "{'a': []}", "no JSON array"),
        ("--json-array", "[1,\n2,]", "not valid"),
        ("--csv", "Orders\nid;n\n1;2", "line 2: column 2 has no name"),
        ("--csv", "Orders,\nid,n\n1,2", "title"),
        ("--csv", "1,a\n2,b", "header row"),
        ("--csv", "a,b\nx,1\ny,#DIV/0!\nz,3", "line 3: the column \"b\" has numbers, but also \"#DIV/0!\""),
        ("--csv", "a\tb\n\n1\t'big\n2\tx\n3\t5' disk", "line 3: a quote ends inside a cell"),
        ("--csv", "a,a\n1,2", "two columns"),
        ("--csv", "a,b\n1,2\nTotal: 1", "line 3: the row has 1 of 2 cells"),
        ("--csv", "a,b\n1,'2\n3,4", "line 2: a quote is not closed"),
        ("--csv", "a;b\nx;7\ny;12,50", "line 3: the number 12,50 depends on the locale"),
        ("--csv", "a;b\nx;1.250", "--decimal-mark"),
        ("--csv", "a;b, net\nx;12,50", "--delimiter"),
    ] {
        for bytes in as_saved(&text.replace('\'', "\"")) {
            let outcome = shown(flags, &bytes);
            assert!(outcome.as_ref().is_err_and(|why| why.contains(reason)), "{}: {outcome:?}", bytes.escape_ascii());
        }
    }
}

#[test]
fn bytes_that_are_not_utf8_are_kept_or_rejected() {
    let values = |flags: &str, bytes| {
        let records = read(&raftsman_cli_support::parse(flags.split_whitespace()), bytes)?;
        Ok::<_, String>(Vec::from_iter(records.into_iter().filter_map(|record| record.value)))
    };
    assert_eq!(values("", b"K\xf6ln\nb").unwrap(), [&b"K\xf6ln"[..], b"b"]);
    assert_eq!(values("", b"\x02a\x03\n\x02b\x03\n").unwrap().len(), 2);
    assert_eq!(values("--key-separator :", b"a:\0\xff\nb:\0\xfe").unwrap(), [b"\0\xff", b"\0\xfe"].map(|it| &it[..]));
    assert_eq!(values("", b"8=FIX\x01\n\x1b[m").unwrap().len(), 2);
    assert_eq!(values("", b"\x08\x96\0").unwrap(), [&b"\x08\x96\0"[..]]);
    for binary in [&b"\x08\x96\x01\n"[..], b"\n\x03ann", b"\x08\n\x1a\x02ab", b"\0\r\0", b"{\0\n\0}\0"] {
        assert!(values("", binary).unwrap_err().contains("--whole-file"), "{binary:?}");
        assert_eq!(values("--whole-file", binary).unwrap(), [binary]);
    }
    for (flags, latin1) in [("--csv", &b"a\nK\xf6ln"[..]), ("--json-array", b"[\"\xf6\"]"), ("", b"{\n\"\xf6\":1}")] {
        assert!(values(flags, latin1).unwrap_err().contains("save the file as UTF-8"), "{flags}");
    }
}

#[test]
fn standard_input_falls_back_to_lines_with_a_warning() {
    for (bytes, warning) in [
        (&b"{\n  port: 80\n}\nnext"[..], "not valid"),
        (b"{}\n{\"stack\":\"Error\n    at f\"}\nnext", "starts in line 2"),
        (b"{\n \"a\": 1,\n \"b\": 2", "does not end"),
        (b"{\n \"\xf6\": 1\n}", "UTF-8"),
        (b"<?xml version=\"1.0\"?>\n<a/>\n<b/>", "XML"),
        (b"K\xf6ln\x011\nOslo\x012", "binary"),
        (b"\0\0\0\0\x01\x02\n\0\0\0\0\x01\x04", "binary"),
    ] {
        let (values, warnings) = values_and_warnings("", &[Input::loaded(bytes)]);
        assert_eq!(values, Vec::from_iter(bytes.split(|byte| *byte == b'\n')));
        assert!(warnings.contains(warning), "{values:?}: {warnings}");
    }
    assert_eq!(values_and_warnings("", &[Input::loaded(b"{\n \"a\": 1\n}\nnext")]).0, ["{\"a\":1}", "next"]);
    assert!(read_all(&Reader::default(), &[Input::loaded(b"[\n 1\n]")]).unwrap_err().contains("--json-array"));
}

#[test]
fn random_standard_input_loses_only_white_space() {
    for seed in 0..3_000 {
        let input = [Input::loaded(&random_bytes(&mut StdRng::seed_from_u64(seed), 12))];
        let [guessed, lines] = ["", "--lines"].map(|flag| {
            let (records, _) = read_all(&Reader { lines: !flag.is_empty(), ..Reader::default() }, &input)?;
            let bytes = records.into_iter().flat_map(|it| it.value.unwrap());
            Ok::<_, String>(Vec::from_iter(bytes.filter(|it| !it.is_ascii_whitespace())))
        });
        assert!(guessed == lines || guessed.is_err_and(|why| why.contains("JSON array")), "seed {seed}");
    }
}

#[test]
fn no_row_is_dropped_or_merged_without_a_warning() {
    for (text, warning) in [
        ("name,age\n\n\"Ann\nB\",30", ""),
        ("Ann,30\nBob,41", "line 1 is taken for the field names"),
        ("Ann,true\nBob,false", "field names"),
        ("Ann,Oslo\nBob,Rome", "field names"),
        ("a,b\n1,2\n,\n3,4", "line 3: a row of empty cells"),
        ("a\tb\n1\t\"big\n2\tx\n3\t5\"", "line 2: quotes join lines"),
    ] {
        for bytes in as_saved(text) {
            let (_, warnings) = values_and_warnings("--csv", &[Input::loaded(&bytes)]);
            assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{text}: {warnings}");
        }
    }
}

#[test]
fn cells_keep_their_line_ends_and_have_one_type_in_all_files() {
    let files = [file("a", b"zip,note\r\n10001,\"a\r\n\r\nb\nc\rd\"\r\n"), file("b", b"note;zip\nx;02134")];
    let expected = [r#"{"zip":"10001","note":"a\r\n\r\nb\nc\rd"}"#, r#"{"note":"x","zip":"02134"}"#];
    assert_eq!(values_and_warnings("--csv", &files).0, expected);
}

/// Pieces of the formats that `consume` recognizes, and of the input that `produce` does.
const PIECES: [&[u8]; 24] = [
    b"{",
    b"}",
    b"[",
    b"]",
    b"\"",
    b",",
    b";",
    b":",
    b"\\",
    b" ",
    b"\n",
    b"\r",
    b"\t",
    b"\0",
    b"\xff",
    b"null",
    b"1.10",
    b"\xef\xbb\xbf",
    "ä\u{2028}".as_bytes(),
    b"\0\0\0\x07",
    b"{\"a\": [9007199254740993, 1e999]}",
    b"{\n\"a\":\"\\ud800\"\r\n}",
    br#"{"schema":{"type":"int32","optional":true,"name":"io.debezium.time.Date"},"payload":1}"#,
    b"\"text\"",
];

fn random_bytes(random: &mut StdRng, most_pieces: usize) -> Vec<u8> {
    let count = random.random_range(0..=most_pieces);
    if random.random_ratio(1, 5) {
        return (0..count * 4).map(|_| random.random::<u8>()).collect();
    }
    (0..count).flat_map(|_| PIECES[random.random_range(0..PIECES.len())]).copied().collect()
}

fn random_data(random: &mut StdRng) -> Option<Bytes> {
    random.random_ratio(5, 6).then(|| random_bytes(random, 3).into())
}

#[test]
fn random_records_survive_the_round_trip() {
    let reader = Reader { records: true, ..Reader::default() };
    for seed in 0..1_500 {
        let random = &mut StdRng::seed_from_u64(seed);
        let header =
            |random: &mut StdRng| (String::from_utf8_lossy(&random_bytes(random, 2)).into(), random_data(random));
        let record = ConsumerRecord {
            topic: "t".into(),
            partition: random.random_range(0..9),
            offset: 7,
            leader_epoch: 0,
            timestamp_ms: random.random::<i64>().max(-1),
            is_log_append_time: false,
            key: random_data(random),
            value: random_data(random),
            headers: (0..random.random_range(0..3)).map(|_| header(random)).collect(),
        };
        let mut decoded = DecodedRecord::stored(&record, Status::Committed);
        if random.random() {
            decoded.key = Data::without_schema(record.key.as_deref(), true);
            decoded.value = Data::without_schema(record.value.as_deref(), false);
        } else if record.value.is_some() && random.random() {
            decoded.value = Data::Decoded(SCHEMA, ["null", "{\n\"n\": 12.50}"][random.random_range(0..2)].to_owned());
        }
        let line = line::write(&decoded);
        let copies =
            read(&reader, &as_saved(&line)[random.random_range(0..6)]).unwrap_or_else(|why| panic!("{line}: {why}"));
        let [ProducerRecord { partition, timestamp_ms, key, value, headers, .. }] = &copies[..] else {
            panic!("{line}")
        };
        assert_eq!((key, value, headers), (&record.key, &record.value, &record.headers), "seed {seed}: {line}");
        assert_eq!((*partition, *timestamp_ms), (Some(record.partition), Some(record.timestamp_ms)), "seed {seed}");
    }
}

#[test]
fn random_input_gives_valid_json_or_a_message() {
    let readers = ["", "--records", "--csv", "--json-array"]
        .map(|flag| raftsman_cli_support::parse::<Reader>(flag.split_whitespace()));
    for seed in 0..600 {
        let bytes = random_bytes(&mut StdRng::seed_from_u64(seed), 10);
        for reader in &readers {
            for record in read(reader, &bytes).unwrap_or_default().into_iter().filter(|_| !reader.streams()) {
                assert!(serde_json::from_slice::<serde::de::IgnoredAny>(&record.value.unwrap()).is_ok(), "seed {seed}");
            }
        }
    }
}
