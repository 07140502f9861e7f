use raftsman_schemas::Dialect;

use super::{assert_rejected, field, json, record, schema};

const INTS: &str = "{'type':'array','items':'int'}";
const MAP: &str = "{'type':'map','values':'int'}";
const ENUM: &str = "{'type':'enum','name':'a.E','symbols':['A','B']}";
const FIXED: &str = "{'type':'fixed','name':'F','size':2}";
const POINT: &str = "{'type':'record','name':'a.P','fields':[{'name':'y','type':'int'},{'name':'x','type':'bytes'}]}";

#[test]
fn json_and_bytes_correspond() {
    let table: &[(&str, &str, &[u8])] = &[
        ("'null'", "null", b""),
        ("'boolean'", "true", b"\x01"),
        ("'int'", "-65", b"\x81\x01"),
        ("'int'", "-2147483648", b"\xff\xff\xff\xff\x0f"),
        ("'long'", "9223372036854775807", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        ("'float'", "0.1", b"\xcd\xcc\xcc\x3d"),
        ("'float'", "'NaN'", b"\0\0\xc0\x7f"),
        ("'double'", "-2.0", b"\0\0\0\0\0\0\0\xc0"),
        ("'double'", "'-Infinity'", b"\0\0\0\0\0\0\xf0\xff"),
        ("'string'", "'ü日\\n'", b"\x0c\xc3\xbc\xe6\x97\xa5\n"),
        ("'bytes'", "'\\u0000\\'\\u009Bÿ'", b"\0\"\x9b\xff"),
        (FIXED, "'ab'", b"ab"),
        (ENUM, "'B'", b"\x02"),
        (INTS, "[]", b"\0"),
        (INTS, "[1,2]", b"\x04\x02\x04\0"),
        (MAP, "{'b':1,'a':2}", b"\x04\x02b\x02\x02a\x04\0"),
        (POINT, "{'y':1,'x':'a'}", b"\x02\x02a"),
        ("['int','null']", "null", b"\x02"),
        ("['int','long']", "{'long':1}", b"\x02\x02"),
        (&format!("['string',{ENUM}]"), "{'a.E':'A'}", b"\x02\0"),
    ];
    for (text, value, payload) in table {
        let schema = schema(text);
        assert_eq!(schema.validate(payload), Ok(()), "{text}");
        assert_eq!(schema.decode(payload).unwrap(), json(value));
        assert_eq!(schema.encode(&json(value)).unwrap(), *payload, "{value}");
    }
}

#[test]
fn arrays_may_have_several_blocks_with_or_without_a_size() {
    assert_eq!(schema(INTS).decode(b"\x03\x04\x02\x04\x02\x06\0").unwrap(), "[1,2,3]");
}

#[test]
fn corrupt_payloads_are_rejected_with_the_place() {
    let table: &[(&str, &[u8], &str)] = &[
        ("'int'", b"", "ends too early"),
        ("'int'", b"\0\0", "ends after 1 of 2 bytes"),
        ("'int'", b"\xff\xff\xff\xff\x10", "more than 32 bits"),
        ("'long'", b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", "more than 64 bits"),
        ("'boolean'", b"\x02", "a boolean is 2"),
        ("'string'", b"\x01", "a length is -1"),
        ("'string'", b"\x02\xff", "not UTF-8"),
        (ENUM, b"\x04", "the index is 2, but there are 2 symbols"),
        ("['null']", b"\x01", "the index is -1"),
        (INTS, b"\x01\x04\x02\0", "announces 2 bytes and has 1"),
        (MAP, b"\x02\x02k", "[\"k\"]: the payload ends"),
        (&record("R", &field("all", &INTS.replace("'int'", POINT))), b"\x04\0\0\0\x04a", "R.all[1].x: the payload"),
    ];
    for (text, payload, message) in table {
        assert_rejected(schema(text).validate(payload), message);
        assert_rejected(schema(text).decode(payload), message);
    }
}

#[test]
fn encoding_takes_bare_values_of_unions_and_fills_in_defaults() {
    let defaults = "{'name':'a','type':['null','int','long'],'default':1},{'name':'b','type':'float','default':'NaN'}";
    let table: &[(&str, &str, &str)] = &[
        ("['null','string','int']", "'a'", "{'string':'a'}"),
        ("['int','long']", "3000000000", "{'long':3000000000}"),
        (&format!("['string',{ENUM}]"), "'C'", "{'string':'C'}"),
        (&format!("[{MAP},{POINT}]"), "{'x':'','y':1}", "{'a.P':{'y':1,'x':''}}"),
        (&format!("['string',{MAP}]"), "{'string':1}", "{'map':{'string':1}}"),
        (&record("R", defaults), "{}", "{'a':{'int':1},'b':'NaN'}"),
        (&record("R", defaults), "{'a':null,'b':2}", "{'a':null,'b':2.0}"),
    ];
    for (text, given, decoded) in table {
        let schema = schema(text);
        assert_eq!(schema.decode(&schema.encode(&json(given)).unwrap()).unwrap(), json(decoded));
    }
}

#[test]
fn json_that_does_not_fit_is_rejected_with_the_place() {
    let table: &[(&str, &str, &str)] = &[
        ("'int'", "1 2", "not valid JSON"),
        ("'int'", "2147483648", "expected int, found 2147483648"),
        ("'long'", "1.5", "expected long"),
        ("'float'", "1e39", "expected float"),
        ("'double'", "'1'", "expected double"),
        ("'bytes'", "'€'", "one character each"),
        (FIXED, "'a'", "expected 2 bytes, found 1"),
        (ENUM, "'C'", "expected enum a.E, found \"C\""),
        (INTS, "[1,null]", "[1]: expected int, found null"),
        (POINT, "{'y':1}", "P.x: the field is missing"),
        (POINT, "{'y':1,'x':'','z':1}", "P: there is no field \"z\""),
        ("['int','long']", "1", "fits both int and long"),
        ("['int','long']", "null", "fits no branch of the union [int, long]"),
        ("['int','string']", "{'int':'a'}", "expected int, found \"a\""),
        (&format!("['null',{POINT}]"), "{'y':true,'x':''}", "y: expected int, found true"),
    ];
    for (text, value, message) in table {
        assert_rejected(schema(text).encode(&json(value)), message);
    }
}
