//! Tables write `'` for `"`.

#![allow(clippy::unwrap_used)]

use raftsman_schemas::readable::InputNotation::{LikelyReadable, LikelyStandard, Unknown};
use raftsman_schemas::readable::{FieldFilter, FieldPath, Primitive, connect};
use raftsman_schemas::{Format, Schema};

const MONEY: &str = "{'type':'bytes','logicalType':'decimal','precision':6,'scale':2}";
const FIXED: &str = "{'type':'fixed','name':'F','size':3,'logicalType':'decimal','scale':2}";
const VARIABLE: &str = "{'type':'record','name':'io.debezium.data.VariableScaleDecimal',
    'fields':[{'name':'scale','type':'int'},{'name':'value','type':'bytes'}]}";
const UUID: &str = "'61616161-6161-6161-6161-616161616162'";
/// 2024-05-02T00:30Z.
const NOW_MS: i64 = 1_714_609_800_000;

fn json(text: &str) -> String {
    text.replace('\'', "\"")
}

fn avro(text: &str) -> Schema {
    Schema::parse(Format::Avro, &json(text), &[]).unwrap()
}

fn logical(kind: &str, name: &str) -> String {
    format!("{{'type':'{kind}','{}':'{name}'}}", if name.contains('.') { "connect.name" } else { "logicalType" })
}

#[test]
fn avro_values_are_shown_and_written_as_what_they_mean() {
    let connect =
        "{'type':'bytes','connect.name':'org.apache.kafka.connect.data.Decimal','connect.parameters':{'scale':'-2'}}";
    let like_its_tag = "['null',{'type':'record','name':'a','fields':[{'name':'a','type':['null','a']}]}]";
    for (schema, standard, readable) in [
        (MONEY, r"'\u0004â'", "12.50"),
        (MONEY, r"'\u0000'", "0.00"),
        (MONEY, r"'\u0000\u0080'", "1.28"),
        (FIXED, "'ÿÿû'", "-0.05"),
        (connect, "'A'", "65e2"),
        (VARIABLE, r"{'scale':3,'value':'\u0004â'}", "1.250"),
        (&logical("bytes", "big-decimal"), r"'\u0002A\u0002'", "6.5"),
        (
            &logical("bytes", "decimal"),
            &format!(r"'\u0001{}'", r"\u0000".repeat(16)),
            "340282366920938463463374607431768211456",
        ),
        (&logical("int", "date"), "19844", "'2024-05-01'"),
        (&logical("int", "io.debezium.time.Date"), "-1", "'1969-12-31'"),
        (&logical("int", "time-millis"), "3600001", "'01:00:00.001'"),
        (&logical("long", "io.debezium.time.MicroTime"), "-1", "-1"),
        (&logical("long", "timestamp-millis"), "-1", "'1969-12-31T23:59:59.999Z'"),
        (&logical("long", "timestamp-micros"), "9223372036854775807", "9223372036854775807"),
        (&logical("long", "io.debezium.time.NanoTimestamp"), "1714521600000000001", "'2024-05-01T00:00:00.000000001'"),
        (&logical("string", "date"), "'soon'", "'soon'"),
        (&logical("string", "uuid"), UUID, UUID),
        ("{'type':'fixed','name':'U','size':16,'logicalType':'uuid'}", "'aaaaaaaaaaaaaaab'", UUID),
        (&format!("['null',{MONEY}]"), r"{'bytes':'\u0004â'}", "12.50"),
        ("['long','null']", "{'long':9007199254740993}", "9007199254740993"),
        ("['null','int','long']", "{'long':1}", "{'long':1}"),
        (like_its_tag, "{'a':{'a':{'a':{'a':null}}}}", "{'a':{'a':null}}"),
    ] {
        let schema = avro(schema);
        let payload = schema.encode(&json(standard)).unwrap();
        assert_eq!(schema.decode(&payload).unwrap(), json(standard));
        assert_eq!(schema.decode_readable(&payload).unwrap(), json(readable));
        assert_eq!(schema.encode_input(&json(readable), LikelyReadable, None).unwrap(), payload, "{readable}");
    }
}

#[test]
fn typed_values_are_stored_exactly_or_rejected() {
    let (optional, timestamp) = (format!("['null',{MONEY}]"), logical("long", "timestamp-millis"));
    let with_default = format!("{{'type':'record','name':'R','fields':[{{'name':'a','type':{MONEY},'default':'1'}}]}}");
    for (schema, typed, outcome) in [
        (MONEY, "'12.50'", Ok("12.50")),
        (&optional, r"{'bytes':'\u0004â'}", Ok("12.50")),
        (FIXED, "'ÿÿû'", Ok("-0.05")),
        (MONEY, r"'£1\n'", Err("such as 12.50")),
        (MONEY, "1.25000e1", Ok("12.50")),
        (MONEY, "'-.5'", Ok("-0.50")),
        (&optional, "{'bytes':'12.5'}", Ok("12.50")),
        (&with_default, "{}", Ok("{'a':0.49}")),
        (&optional, "'12,50'", Err("such as 12.50")),
        (MONEY, "''", Err("such as 12.50")),
        (MONEY, "12.505", Err("more than 2 decimal places")),
        (MONEY, "10000", Err("too large for 6 digits")),
        (FIXED, "'1e2000000000'", Err("too large")),
        (FIXED, "83886.08", Err("3 bytes")),
        (&timestamp, "'2024-05-01 14:30+02'", Ok("'2024-05-01T12:30:00Z'")),
        (&timestamp, "'2024-05-01T14:30:00-05:30'", Ok("'2024-05-01T20:00:00Z'")),
        (&timestamp, "1000", Ok("'1970-01-01T00:00:01Z'")),
        (&timestamp, "'2024-05-01T14:30:00'", Err("with a time zone")),
        (&timestamp, "'2024-05-01T14:30:00.0001Z'", Err("more precise")),
        (&logical("long", "local-timestamp-millis"), "'2024-05-01T14:30+02:00'", Err("without a time zone")),
        (&logical("long", "timestamp-nanos"), "'9999-01-01T00:00Z'", Err("range")),
        (&logical("int", "date"), "'2023-02-29'", Err("a date such as")),
        (&logical("int", "date"), "'01-05-24'", Err("a date such as")),
        (&logical("string", "uuid"), "'7'", Err("a UUID")),
    ] {
        let schema = avro(schema);
        let stored = schema.encode_input(&json(typed), LikelyReadable, None);
        match outcome {
            Ok(shown) => assert_eq!(schema.decode_readable(&stored.unwrap()).unwrap(), json(shown)),
            Err(reason) => assert!(stored.unwrap_err().to_string().contains(reason), "{typed}"),
        }
    }
}

#[test]
fn without_a_notation_only_unambiguous_values_are_stored() {
    let (optional, uuid) = (format!("['null',{MONEY}]"), logical("string", "uuid"));
    let (date, wide) = (logical("int", "date"), MONEY.replace('6', "18"));
    let record = format!(
        "{{'type':'record','name':'R','fields':[{{'name':'a','type':{MONEY},'default':'1'}},{{'name':'d','type':{date}}}]}}"
    );
    for (schema, given, stored) in [
        (MONEY, "123.45", Some("123.45")),
        (MONEY, "'Né'", Some("202.01")),
        (MONEY, r"'\u00041'", Some("10.73")),
        (&logical("bytes", "decimal"), "'1,5'", None),
        (MONEY, "'$5'", None),
        (MONEY, "'5£'", None),
        (&logical("bytes", "decimal"), "'N/A'", None),
        (&logical("bytes", "decimal"), "'12,50'", None),
        (&logical("bytes", "decimal"), "'1 000'", None),
        (MONEY, r"'\u0004â'", Some("12.50")),
        (MONEY, "'12.50'", Some("12.50")),
        (&wide, "'12.50'", Some("12.50")),
        (&wide, "'-9.99'", Some("-9.99")),
        (&format!("['null',{wide}]"), "{'bytes':'0.00'}", Some("0.00")),
        (&wide, "'12.5'", None),
        (MONEY, "'09'", None),
        (MONEY, r"'\n1'", None),
        (&optional, "{'bytes':'1'}", None),
        (FIXED, "'1.5'", None),
        (FIXED, "'1.50'", Some("1.50")),
        (&logical("bytes", "decimal"), "'1.5'", None),
        (&logical("bytes", "big-decimal"), "'26.5'", Some("26.5")),
        (&record, "{'d':1}", Some("{'a':0.49,'d':'1970-01-02'}")),
        (&record, "{'a':'09','d':1}", None),
        (&record, "{'a':'09','d':'1970-01-02'}", Some("{'a':9.00,'d':'1970-01-02'}")),
        (&uuid, "'order-7'", Some("'order-7'")),
        (&uuid, &UUID.replace('-', ""), None),
    ] {
        let schema = avro(schema);
        match (schema.encode_input(&json(given), Unknown, None), stored) {
            (Ok(payload), Some(shown)) => assert_eq!(schema.decode_readable(&payload).unwrap(), json(shown)),
            (Err(error), None) => assert!(error.to_string().contains("is ambiguous"), "{given}: {error}"),
            (outcome, _) => panic!("{given}: {outcome:?}"),
        }
    }
    assert!(
        avro(MONEY).encode_input(&json("'09'"), Unknown, None).unwrap_err().to_string().contains("Send a JSON number")
    );
    assert!(
        avro(MONEY).encode_input(&json("'12,50'"), Unknown, None).unwrap_err().to_string().contains("such as 12.50")
    );
}

#[test]
fn every_interface_stores_the_same_amount_or_none() {
    let schema = avro(&format!("{{'type':'array','items':['null',{}]}}", MONEY.replace('6', "10")));
    let store = |given: &str, notation| {
        let payload = schema.encode_input(&json(given), notation, None).map_err(|why| why.0)?;
        Ok::<_, String>(schema.decode_readable(&payload).unwrap())
    };
    for notation in [LikelyStandard, LikelyReadable, Unknown] {
        for given in ["[12.5]", "['12.50']", "[{'bytes':12.5}]", r"[{'bytes':'\u0004â'}]"] {
            assert_eq!(store(given, notation).as_deref(), Ok("[12.50]"), "{given} {notation:?}");
        }
        for (given, reason) in
            [("[12.505]", "decimal places"), ("['12,50']", "such as 12.50"), (r"['\u0004abcde']", "precision")]
        {
            assert!(store(given, notation).unwrap_err().contains(reason), "{given} {notation:?}");
        }
    }
    assert_eq!(store("['Né']", LikelyStandard).as_deref(), Ok("[202.01]"));
    for placeholder in ["['néa']", "['½']", r"['\u00a0']", r"['\t']"] {
        assert!(store(placeholder, LikelyReadable).is_err(), "{placeholder}");
    }
    for given in ["['12.5']", "['9.99']", "['1,50']"] {
        assert!(store(given, LikelyStandard).unwrap_err().contains("Send a JSON number"), "{given}");
    }
    assert_eq!(store("['9.5','1,5']", LikelyStandard).as_deref(), Ok("[37473.81,32225.81]"));
    assert_eq!(store(r"['9.99','\u0004â']", LikelyStandard).as_deref(), Ok("[9593306.17,12.50]"));
    assert_eq!(store(r"['\u00009.5']", LikelyStandard).as_deref(), Ok("[37473.81]"));
    assert_eq!(store(r"['09','\u0004â']", LikelyReadable).as_deref(), Ok("[123.45,12.50]"));
}

#[test]
fn standard_decimals_keep_their_meaning_although_they_look_like_text() {
    let schema = avro(MONEY);
    for bytes in (0x2000..0x4000).map(i16::to_be_bytes) {
        assert_eq!(schema.encode_input(&schema.decode(&bytes).unwrap(), LikelyStandard, None).unwrap(), bytes);
    }
}

#[test]
fn protobuf_decimals_and_dates_are_strings() {
    let text = "syntax = 'proto3'; import 'confluent/type/decimal.proto'; import 'google/type/date.proto';
        import 'google/type/timeofday.proto';
        message M { confluent.type.Decimal a = 1; google.type.Date b = 2; google.type.TimeOfDay c = 3; int32 n = 4; }";
    let schema = Schema::parse(Format::Protobuf, &json(text), &[]).unwrap();
    let readable = json("{'a':'12.50','b':'2024-05-01','c':'14:00:00','n':0}");
    let payload = schema.encode_input(&readable, LikelyReadable, None).unwrap();
    assert_eq!(schema.encode_input(&readable.replace(r#""12.50""#, "12.50"), LikelyStandard, None).unwrap(), payload);
    let standard =
        "{'a':{'value':'BOI=','precision':4,'scale':2},'b':{'year':2024,'month':5,'day':1},'c':{'hours':14}}";
    assert_eq!(schema.decode(&payload).unwrap(), json(standard));
    assert_eq!(schema.decode_readable(&payload).unwrap(), readable);
}

#[test]
fn connect_json_is_read_and_written_by_its_own_schema() {
    let schema = "{'type':'struct','fields':[\
        {'field':'a','type':'bytes','name':'org.apache.kafka.connect.data.Decimal','parameters':{'scale':'2'}},\
        {'field':'b','type':'array','items':{'type':'int32','name':'io.debezium.time.Date'}},\
        {'field':'c','type':'struct','name':'io.debezium.data.VariableScaleDecimal'}]}";
    for decimal in ["'BOI='", "12.50"] {
        let stored = json(&format!(
            "{{'schema':{schema},'payload':{{'a':{decimal},'b':[1,null],'c':{{'scale':1,'value':'/w=='}}}}}}"
        ));
        let readable = json("{'a':12.50,'b':['1970-01-02',null],'c':-0.1}");
        assert_eq!(connect::decode(stored.as_bytes()).unwrap(), readable);
        assert_eq!(connect::encode(stored.as_bytes(), &readable).unwrap(), stored.as_bytes());
        assert!(connect::encode(stored.as_bytes(), r#"{"a":0.001}"#).unwrap_err().starts_with("a: "));
    }
    for other in ["{'schema':'v1','payload':1}", "{'schema':{'type':'struct'},'payload':1,'id':2}", "{'schema'"] {
        assert_eq!(connect::decode(json(other).as_bytes()), None);
    }
}

#[test]
fn binary_keys_are_guessed_and_text_is_not() {
    for (bytes, shown) in [
        (&(-7i32).to_be_bytes()[..], "-7"),
        (&9_007_199_254_740_993i64.to_be_bytes(), "9007199254740993"),
        (&(-12.5f64).to_be_bytes(), "-12.5"),
        (&0x4000_8000_0000_0000_0001u128.to_be_bytes(), "'00000000-0000-4000-8000-000000000001'"),
    ] {
        let format = Primitive::guess(bytes).unwrap();
        assert_eq!(format.decode(bytes).unwrap(), json(shown));
        assert_eq!(format.encode(&json(shown)).unwrap(), bytes);
    }
    for other in ["Oslo", "Tromsø\n", "windowed\0\0\0\0\0\0\0\0", ""] {
        assert_eq!(Primitive::guess(other.as_bytes()), None);
    }
    assert!(Primitive::Integer.encode("2147483648").is_err() && Primitive::Double.encode("1e999").is_err());
}

#[test]
fn filters_compare_fields_by_their_meaning() {
    let record = json(
        r"{ 'before': null, 'after' : {'city':'Troms\u00f8','total':100.50,'id':9007199254740993}, 'zip':'0150',
        'at':'2024-05-01T12:00:00Z','items':[{'n':-1},{'n':-20}],'tags':['a','b'],'a.b c':true,'order':0,
        's':1714564800.5,'ms':1714564800000,'us':'1714564800000000','ns':1714564800000000001,'size':'5m' }",
    );
    let matches = |text| FieldFilter::parse(text, NOW_MS).unwrap().matches(&|path, visit| path.select(&record, visit));
    for (holds, fails) in [
        (r#"after.city = "Tromsø""#, "after.city = Troms"),
        ("after.city==“Tromsø”", "city = 'Tromsø'"),
        ("after.city contains SØ", "after.city > 1"),
        ("after.total > 99", "after.total > 100.5"),
        ("$.after.total = '100.5'", "after.total != 1.005e2"),
        ("after.id = 9007199254740993", "after.id = 9007199254740992"),
        ("zip = 150", "zip = '150'"),
        ("at = 2024-05-01T14:00+02:00", "at > 2024-05-01T12:00:00.001Z"),
        ("at >= 2024-05-01", "at < '2024-05-01 12:00'"),
        ("at > -1d", "at > -12h"),
        ("at > yesterday", "at >= today"),
        ("at < '12 hours ago'", "at < now-13h"),
        ("at = 1714564800000", "at > @1714564800"),
        ("at > 2024-04", "at < soon"),
        ("s > 2024-05-01T12:00Z", "s > 2024-05-01T12:00:01Z"),
        ("ms = 2024-05-01T12:00Z", "ms > -1h30m"),
        ("us > -1w", "us < 2024-05-01"),
        ("ns > 2024-05-01T12:00Z", "order < now"),
        ("size = 5m", "size = 300s"),
        ("size > '12d'", "size > 6d"),
        ("at = 2024-05-01", "at = 2024-05-02"),
        ("at <= 2024-05-01", "at <= 2024-04-30"),
        ("at > 2024-05-01", "at != 2024-05-01"),
        ("at = yesterday and ms = yesterday", "at = today"),
        ("at > 2024-05-01T11", "at > '2024-05-01 13'"),
        ("items.n < -3", "items[0].n < -3"),
        ("tags = b", "tags != b"),
        ("'a.b c' = TRUE", "$value['a.b c'] = false"),
        ("before = null and before.id is null", "before IS NOT NULL"),
        ("before != 1", "nothing != 1"),
        ("after.total != 7 and tags != c", "after.total != abc or after.city != 5 or tags != 5"),
        ("order = 0 or order = 1 and zip = 1", "order = 1 || order = 0 && zip = 1"),
    ] {
        assert!(matches(holds), "{holds}");
        assert!(!matches(fails), "{fails}");
    }
}

#[test]
fn only_the_timestamp_is_compared_in_the_readers_zone() {
    // In Berlin, this day has 25 hours, and it is 23:30.
    let time = json("'2023-10-29T22:30:00Z'");
    let now_ms = 1_698_622_200_000;
    let matches = |text| {
        let filter = FieldFilter::parse(text, now_ms).unwrap().with_timestamps_in("Europe/Berlin", now_ms).unwrap();
        filter.matches(&|path, visit| path.select(&time, visit))
    };
    for (holds, fails) in [
        ("$timestamp = 2023-10-29T23:30", "$timestamp = 2023-10-29T22:30"),
        ("$timestamp = 2023-10-29T22:30Z", "$timestamp > -1h"),
        ("$timestamp = 2023-10-29", "$timestamp >= 2023-10-30"),
        ("$timestamp = yesterday", "$timestamp = today"),
        ("$value = 2023-10-29T22:30", "$value = yesterday"),
    ] {
        assert!(matches(holds) && !matches(fails), "{holds}, {fails}");
    }
}

#[test]
fn a_comparison_of_unlike_types_is_reported() {
    let records = ["{'n':250,'at':'2024-05-01','id':'a','ok':true,'tags':[1]}", "{'n':null,'id':7}"].map(json);
    for (text, expected) in [
        ("n > 2024-05-01", Some("cannot compare n with the time 2024-05-01, because it has values such as 250")),
        ("n = many", Some("the text many")),
        ("at > 2024", Some("the number 2024")),
        ("at > 01.05.2024", Some("the text 01.05.2024")),
        ("at > 2024-9", Some("the text 2024-9")),
        ("at > 2024-02-30", Some("the text 2024-02-30")),
        ("at = 2024-02-30", Some("the text 2024-02-30")),
        ("at > '2024-05-01 7am'", Some("the text 2024-05-01 7am")),
        ("at > 2024-09", None),
        ("at < 12:00", Some("the time of day")),
        ("id > 5", Some("such as \"a\"")),
        ("ok = 1", Some("such as true")),
        ("id = 5", None),
        ("ok = false or tags > 5 or n < 7 or n contains x or at > today", None),
    ] {
        let filter = FieldFilter::parse(text, NOW_MS).unwrap();
        for record in &records {
            filter.matches(&|path, visit| path.select(record, visit));
        }
        match (filter.mismatches().next(), expected) {
            (Some(message), Some(expected)) => assert!(message.contains(expected), "{text}: {message}"),
            (message, expected) => assert_eq!(message.as_deref(), expected, "{text}"),
        }
    }
}

#[test]
fn a_mistyped_filter_is_explained() {
    for (text, reason) in [
        ("total", "expected =, "),
        ("total >", "a value at the end"),
        ("total > 12,50", "1234.50"),
        ("city = New York", "in quotes"),
        ("city = \"Oslo", "closing quote"),
        ("a = 1 and", "a field name"),
        ("a[x] = 1", "an index"),
        ("(a = 1)", "parentheses"),
        (&"a.".repeat(99), "32 steps"),
        (&"a = 1 or ".repeat(99), "32 conditions"),
    ] {
        assert!(FieldFilter::parse(text, NOW_MS).unwrap_err().contains(reason), "{text}");
    }
    let columns = FieldPath::parse_list(" a.b , 'c,d',$key,").unwrap();
    assert_eq!(Vec::from_iter(columns.iter().map(|path| path.text.as_str())), ["a.b", "'c,d'", "$key"]);
}

#[test]
fn typed_dates_are_in_utc_unless_they_have_a_zone() {
    use raftsman_schemas::readable::parse_datetime;
    for text in ["2024-02-29T12:00:00.000", "2024-02-29T14:00:00+02:00", "2024-02-29 12:00", "2024-02-29T07:30-0430"] {
        assert_eq!(parse_datetime(text), Some(1_709_208_000_000), "{text}");
    }
    for text in [
        "",
        "1969-12-31T23:59:59.999",
        "2023-02-29",
        "2024-01-01T25:00",
        "29.02.2024",
        "2024-01-01T10:00+2",
        "2024-01-01T10:00+0é0",
    ] {
        assert_eq!(parse_datetime(text), None, "{text}");
    }
}

#[test]
fn each_number_of_a_duration_needs_a_unit() {
    use raftsman_schemas::readable::age_ms;
    assert_eq!(["1h30m", "1 h 30 min", "1.5 Hours"].map(age_ms), [Some(5_400_000); 3]);
    assert_eq!(["0", "1 5d", "1h 30", "3M", "500us"].map(age_ms), [None; 5]);
}
