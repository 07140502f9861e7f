use raftsman_schemas::{Dialect, MAX_PAYLOAD_DEPTH};

use super::{PROTO2, PROTO3, delimited, parse, proto3};

#[test]
fn json_and_bytes_correspond() {
    let (all, order) = (parse(PROTO3), parse(PROTO2));
    let rows: [(_, &str, &[u8]); 9] = [
        (&all, "{}", &[0]),
        (&all, r#"{"userName":"é\n","small":150}"#, &[0, 8, 150, 1, 18, 3, 0xc3, 0xa9, 10]),
        (&all, r#"{"small":-1}"#, &[0, 8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1]),
        (&all, r#"{"large":"0","yes":false}"#, &[0, 24, 0, 0x88, 1, 0]),
        (&all, r#"{"rates":[2.0]}"#, &[0, 34, 8, 0, 0, 0, 0, 0, 0, 0, 64]),
        (&all, r#"{"byFlag":{"false":"-1"}}"#, &[0, 50, 4, 8, 0, 16, 1]),
        (&all, r#"{"kind":7,"raw":"/w=="}"#, &[0, 64, 7, 74, 1, 255]),
        (&order, r#"{"id":"0","steps":[-1,1],"state":"OPEN"}"#, &[0, 8, 0, 42, 2, 1, 2, 48, 1]),
        (&order, r#"{"id":"1","line":[{}],"[shop.v1.extra]":2}"#, &[0, 8, 1, 59, 60, 0xa0, 6, 2]),
    ];
    for (schema, json, bytes) in rows {
        assert_eq!(schema.encode(json).unwrap(), bytes, "{json}");
        assert_eq!(schema.decode(bytes).unwrap(), json);
    }
}

#[test]
fn well_known_types_have_their_own_json() {
    let schema = parse(PROTO3);
    for json in [
        r#"{"took":"-0.500s","mask":"userName,a.bC","at":"2024-02-29T12:00:00.000001Z","count":"0"}"#,
        r#"{"ratio":"-Infinity","value":{"a":[1.5,null,true,"x",{}],"b":[]}}"#,
        r#"{"value":null}"#,
        r#"{"any":{"@type":"type.googleapis.com/p.Second","text":"x"}}"#,
        r#"{"any":{"@type":"t/google.protobuf.Duration","value":"3s"}}"#,
        r#"{"any":{"typeUrl":"https://example.invalid/Unknown","value":"CAE="}}"#,
        r#"{"took":{"seconds":"1","nanos":-1},"mask":{"paths":["A"]},"at":{"seconds":"9223372036854775807"}}"#,
    ] {
        assert_eq!(schema.decode(&schema.encode(json).unwrap()).unwrap(), json);
    }
}

#[test]
fn other_spellings_of_json_are_taken() {
    let schema = parse(PROTO3);
    let json = r#"{"user_name":"a","small":"1e2","large":18446744073709551615,"kind":1,"raw":"_w","next":null,
        "ratio":"0.1","at":"1970-01-01T01:00:00+01:00"}"#;
    let expected = r#"{"userName":"a","small":100,"large":"18446744073709551615","kind":"SOME","raw":"/w==","#
        .to_owned()
        + r#""ratio":0.1,"at":"1970-01-01T00:00:00Z"}"#;
    assert_eq!(schema.decode(&schema.encode(json).unwrap()).unwrap(), expected);
}

#[test]
fn occurrences_merge_as_protobuf_says() {
    let schema = parse(PROTO3);
    let rows: [(&[u8], &str); 7] = [
        (&[0, 8, 1, 8, 2], r#"{"small":2}"#),
        (&[0, 8, 1, 8, 0, 34, 0], "{}"),
        (&[0, 0x92, 1, 2, 8, 1, 0x92, 1, 2, 16, 2], r#"{"inner":{"a":1,"b":2}}"#),
        (&[0, 0x92, 1, 2, 8, 1, 0x88, 1, 1, 0x92, 1, 2, 16, 2], r#"{"inner":{"b":2}}"#),
        (&[0, 50, 4, 8, 1, 16, 2, 50, 0, 50, 4, 8, 1, 16, 4], r#"{"byFlag":{"false":"0","true":"2"}}"#),
        (&[0, 33, 0, 0, 0, 0, 0, 0, 0, 64, 34, 8, 0, 0, 0, 0, 0, 0, 8, 64], r#"{"rates":[2.0,3.0]}"#),
        (&[0, 0xa0, 6, 1, 0xa3, 6, 8, 1, 0xa4, 6], "{}"),
    ];
    for (bytes, json) in rows {
        assert_eq!(schema.decode(bytes).unwrap(), json);
    }
}

#[test]
fn indexes_choose_the_message() {
    let schema = parse(PROTO3);
    let rows: [(&str, &[u8]); 3] = [("p.All", &[0]), ("p.Second", &[2, 2]), ("p.All.Inner", &[4, 0, 0])];
    for (name, indexes) in rows {
        assert_eq!(schema.encode_message(name, "{}").unwrap(), indexes);
        assert_eq!(schema.encode_message(&name[2..], "{}").unwrap(), indexes);
        assert_eq!(schema.record_name(indexes).unwrap(), name);
    }
    assert_eq!(schema.record_name(&[2, 0]).unwrap(), "p.All");
    // As a serializer sends it that counts the entries of the two maps.
    assert_eq!(schema.record_name(&[4, 0, 4]).unwrap(), "p.All.Inner");
    assert_eq!(schema.record_name(&[2, 4]), None);
    for name in ["Third", "All.ByNameEntry", "google.protobuf.Any"] {
        assert_eq!(schema.encode_message(name, "{}").unwrap_err().0, format!("the schema has no message {name}"));
    }
    assert_eq!(parse("enum E { X = 0; }").encode("{}").unwrap_err().0, "the schema has no message at index 0");
}

#[test]
fn bad_bytes_are_rejected_with_their_field() {
    let (all, order) = (parse(PROTO3), parse(PROTO2));
    let rows: [(_, &[u8], &str); 13] = [
        (&all, &[], "the payload does not begin with message indexes"),
        (&all, &[1], "the payload does not begin with message indexes"),
        (&all, &[254, 255, 255, 255, 15, 0, 0, 0], "p.All.Inner has no message at index 0"),
        (&all, &[0, 58, 3, 18, 1, 255], "All.next.user_name: the string is not UTF-8"),
        (&all, &[0, 10, 0], "All.small: the wire type is Bytes, and the schema says Varint"),
        (&all, &[0, 34, 1, 0], "All.rates: the data ends in the middle of a value"),
        (&all, &[0, 18, 255, 255, 255, 255, 255, 255, 255, 255, 127], "All: the data ends in the middle of a value"),
        (&all, &[0, 8, 128, 128, 128, 128, 128, 128, 128, 128, 128, 128], "All: a varint is longer than 10 bytes"),
        (&all, &[0, 0, 0], "All: a field's number is out of range"),
        (&all, &[0, 14], "All: a field has a wire type that does not exist"),
        (&all, &[0, 12], "All: a group ends that has not begun"),
        (&order, &[0, 8, 1, 59, 68], "Order: a group ends with the number of another"),
        (&order, &[0, 8, 1, 59, 10, 0, 60], "Order.line.parent.id: this required field is missing"),
    ];
    for (schema, bytes, why) in rows {
        assert_eq!(schema.validate(bytes).unwrap_err().0, why);
        assert_eq!(schema.decode(bytes).unwrap_err().0, why);
    }
}

#[test]
fn bad_json_is_rejected_with_its_field() {
    let schema = parse(PROTO3);
    for (json, why) in [
        ("{", "the JSON is not valid: EOF while parsing an object at line 1 column 1"),
        ("[]", "All: expected an object, found []"),
        (r#"{"next":{"x":1}}"#, r#"All.next: there is no field "x""#),
        (r#"{"small":2147483648}"#, "All.small: expected int32, found 2147483648"),
        (r#"{"small":1.5}"#, "All.small: expected int32, found 1.5"),
        (r#"{"large":-1}"#, "All.large: expected uint64, found -1"),
        (r#"{"ratio":"1e39"}"#, r#"All.ratio: expected float, found "1e39""#),
        (r#"{"kind":"X"}"#, r#"All.kind: expected a constant of p.Kind, found "X""#),
        (r#"{"raw":"*"}"#, r#"All.raw: expected base64, found "*""#),
        (r#"{"byFlag":{"1":1}}"#, r#"All.by_flag: expected bool, found "1""#),
        (r#"{"inner":{},"yes":true}"#, "All: inner and yes are in one oneof; give only one"),
        (r#"{"userName":"","user_name":""}"#, "All.user_name: the field is given under both of its names"),
        (r#"{"took":"1"}"#, r#"All.took: expected a duration like "1.5s", found "1""#),
        (r#"{"any":{"@type":1}}"#, "All.any: expected the URL of a message that the schema has or imports, found 1"),
    ] {
        assert_eq!(schema.encode(json).unwrap_err().0, why);
    }
    assert_eq!(parse(PROTO2).encode("{}").unwrap_err().0, "Order.id: this required field is missing");
}

#[test]
fn depth_is_limited() {
    let schema = parse(PROTO3);
    let bytes = |depth| [vec![0], (1..depth).fold(Vec::new(), |inner, _| delimited(7, &inner))].concat();
    let json = |depth: usize| r#"{"next":"#.repeat(depth - 1) + "{}" + &"}".repeat(depth - 1);
    assert_eq!(schema.decode(&bytes(MAX_PAYLOAD_DEPTH)).unwrap(), json(MAX_PAYLOAD_DEPTH));
    assert_eq!(schema.encode(&json(MAX_PAYLOAD_DEPTH)).unwrap(), bytes(MAX_PAYLOAD_DEPTH));
    assert!(schema.validate(&bytes(MAX_PAYLOAD_DEPTH + 1)).unwrap_err().0.ends_with("deeper than 100 levels"));
    assert!(schema.encode(&json(MAX_PAYLOAD_DEPTH + 1)).unwrap_err().0.ends_with("deeper than 100 levels"));
    assert!(schema.encode(&json(100_000)).unwrap_err().0.contains("recursion limit"));
    assert_eq!(schema.validate(&[vec![0], vec![11; 100_000]].concat()).unwrap_err().0, "All: groups nest too deep");

    let pack = |inner: Vec<u8>, _| [delimited(1, b"t/google.protobuf.Any"), delimited(2, &inner)].concat();
    let shown = schema.decode(&[vec![0], delimited(11, &(0..2000).fold(Vec::new(), pack))].concat()).unwrap();
    assert_eq!((shown.matches("@type").count(), shown.matches("typeUrl").count()), (MAX_PAYLOAD_DEPTH - 2, 1));
}

#[test]
fn json_is_limited_in_size() {
    let schema = parse(&proto3(&format!("message A {{ repeated E e = 1; }} enum E {{ {} = 0; }}", "X".repeat(500))));
    let why = "A.e: the value takes more than 16777216 bytes as JSON";
    assert_eq!(schema.decode(&[vec![0], delimited(1, &vec![0; 140_000])].concat()).unwrap_err().0, why);
}
