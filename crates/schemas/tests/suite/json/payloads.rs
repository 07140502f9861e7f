use raftsman_schemas::Dialect;

use super::{complaint, expand, schema};

#[test]
fn a_complaint_names_the_field() {
    let nullable = "{'oneOf':[{'type':'null'},{'type':'object','properties':{'n':{'minimum':0}}}]}";
    let varying = "{V2020,'anyOf':[{'properties':{'a':{'type':'null'}}},{}],'unevaluatedProperties':false}";
    // A schema, a valid payload, an invalid one, and the complaint.
    for (text, valid, invalid, expected) in [
        ("{'type':'integer'}", "1.0", "1.5", "the value must be integer, not number"),
        ("{'items':{'required':['id']}}", "[{'id':1}]", "[{'id':1},{}]", "the field [1].id is required and missing"),
        ("{'additionalProperties':false}", "{}", "{'x':1}", "the field x is not allowed"),
        (nullable, "null", "{'n':-1}", "the field n breaks minimum 0 with -1"),
        ("{'maxLength':2}", "'äö'", "'abc'", "the value breaks maxLength 2 with 3"),
        ("{'multipleOf':0.01}", "19.99", "19.991", "the value is not a multiple of 0.01"),
        ("{'maximum':9007199254740992}", "9007199254740992", "9007199254740993", "breaks maximum"),
        ("{V4,'maximum':5,'exclusiveMaximum':true}", "4.9", "5", "breaks exclusiveMaximum 5"),
        ("{'enum':[10,'a']}", "1e1", "'b'", "none of the values"),
        ("{'uniqueItems':true}", "[1,'1']", "[{'a':1},{'a':1.0}]", "the value repeats an item"),
        ("{'oneOf':[{'minimum':1},{'maximum':5}]}", "0", "3", "several branches"),
        ("{'propertyNames':{'maxLength':1}}", "{'a':1}", "{'ab':1}", "the field ab has a name that"),
        ("{V6,'contains':{'const':1}}", "[2,1]", "[2]", "too few items"),
        (varying, "{'a':null}", "{'a':1}", "the field a is not allowed"),
        ("{'format':'date'}", "'no date'", "{'a':1} x", "cannot be read as JSON"),
        ("{}", "0", "", "cannot be read as JSON"),
    ] {
        let parsed = schema(text);
        assert_eq!(complaint(&parsed, valid), "", "{text}");
        let found = complaint(&parsed, invalid);
        assert!(found.contains(expected), "{text}: {found}");
    }
    assert!(schema("{}").validate(b"\"\xff\"").unwrap_err().0.contains("not UTF-8"));
}

#[test]
fn keywords_beside_a_reference_count_from_2019_on() {
    let keywords = "'$ref':'#/$defs/a','maximum':1,'$defs':{'a':{}}";
    assert_eq!(complaint(&schema(&format!("{{V6,{keywords}}}")), "2"), "");
    assert_ne!(complaint(&schema(&format!("{{V2019,{keywords}}}")), "2"), "");
}

#[test]
fn patterns_mean_what_they_mean_in_javascript() {
    let quote = |text: &str| serde_json::Value::from(text).to_string();
    for (pattern, matching, other) in [
        (r"^\d{2,3}$", "123", "١٢"),
        (r"^[\w-.]+$", "a-b.c", "ä"),
        (r"^[[&&a-c-]+\/$", "[&b-/", "d/"),
        (r"^a{,2}}$", "a{,2}}", "aa"),
        (r"\bid\b", "äid", "aid"),
        (r"^(?<year>\x41|\u00e4|\ud83d\ude00)+?$", "Aä😀", "B"),
        (r"^\p{Lu}[^\s]\S.$", "Äbcd", "Äb d"),
        (r"^[\p{Alnum}_]\P{XDigit}$", "1g", "1f"),
        (r"^[^]\cJ|[]", "\n\n", "ab"),
        (r"^[\p{L}\p{N} ]{1,255}$", "Anna", &"ä".repeat(256)),
        (r"^\p{Lu}[\p{L} ]{0,4000}\.$", &format!("Ä{}.", "ö".repeat(4000)), "Ä1."),
        (r"^(\p{L}{1,30} ?){1,10}\b", "Änne Meier", "1"),
        ("^.{0,5000}$", &"word ".repeat(1000), &"x".repeat(5001)),
        ("^(?!test-).+$", "live-1", "test-1"),
        ("^((?!test).)*$", &"live ".repeat(200), "a test"),
        (r"^(?=.*\d)(?=.*[A-Z]).{8,}(?<!\s)$", "Password1", "Password1 "),
        (r"^(a|b)\1(?<n>.)\k<n>$", "bbxx", "bbxy"),
        ("(?i)^a(?s:.).$", "A\nb", "A\n\n"),
        (r"^\Qa.b\E+\h\d++$", "a.bb 12", "axb 12"),
        (r"^[^\uD800-\uDFFF][\u0020-\uDBFF]$", "ab", "a\n"),
    ] {
        let parsed = schema(&format!("{{'pattern':{}}}", quote(pattern)));
        assert_eq!(complaint(&parsed, &quote(matching)), "", "{pattern}");
        assert!(complaint(&parsed, &quote(other)).contains("does not match the pattern"), "{pattern}");
        if matching.len() < 100 {
            let parsed = schema(&format!("{{'patternProperties':{{{}:false}}}}", quote(pattern)));
            assert!(complaint(&parsed, &format!("{{{}:1}}", quote(matching))).contains("is not allowed"), "{pattern}");
            assert_eq!(complaint(&parsed, &format!("{{{}:1}}", quote(other))), "", "{pattern}");
        }
    }
}

#[test]
fn formats_are_checked_only_on_request() {
    let parsed = schema("{V4,'properties':{'day':{'anyOf':[{'type':'null'},{'format':'date'}]},'n':{'format':'own'}}}");
    let check = |payload, formats| parsed.check(expand(payload).as_bytes(), formats).map_err(|error| error.0);
    assert_eq!(check("{'day':'2026-02-30'}", false), Ok(()));
    assert_eq!(check("{'day':'2026-02-28','n':'x'}", true), Ok(()));
    assert_eq!(check("{'day':'2026-02-30'}", true).unwrap_err(), "the field day does not have the format date");
}

#[test]
fn decoding_gives_one_line_in_the_order_of_the_schema() {
    let parsed = schema(
        "{'properties':{'z':{'type':'number'},'list':{'items':{'$ref':'#/definitions/item'}}},
          'definitions':{'item':{'allOf':[{'properties':{'y':{}}},{'properties':{'x':{}}}]}}}",
    );
    let decode = |payload: &str| parsed.decode(expand(payload).as_bytes());
    assert_eq!(
        decode("{'q':'\\u00e4', 'b':0,\n 'list':[{'x':1,'y':2}], 'z':12345678901234567890.10}").unwrap(),
        expand("{'z':12345678901234567890.10,'list':[{'y':2,'x':1}],'q':'ä','b':0}")
    );
    assert_eq!(decode("{'z':null}").unwrap(), expand("{'z':null}"));
    assert!(decode("{'z'").is_err());
}

#[test]
fn encoding_checks_the_value() {
    let parsed = schema("{'properties':{'a':{'type':'integer'}}}");
    assert_eq!(parsed.encode("{ \"a\": 1 }").unwrap(), b"{\"a\":1}");
    assert_eq!(parsed.encode("{\"a\":null}").unwrap_err().0, "the field a must be integer, not null");
}

#[test]
fn numbers_beyond_64_bits_are_exact() {
    for (text, valid, invalid) in [
        ("{'exclusiveMaximum':1e16}", "9999999999999999.99", "10000000000000000.00"),
        ("{'minimum':-1e20}", "-100000000000000000000", "-100000000000000000001"),
        ("{'exclusiveMinimum':0,'maximum':1e-320}", "1e-400", "2e-320"),
        ("{'multipleOf':1000}", "123456789012345678901234000", "123456789012345678901234001"),
        ("{'type':'integer'}", "1e30", "9999999999999999.99"),
        ("{'const':9007199254740993}", "9007199254740993.0", "9007199254740992.0"),
        ("{'const':{'b':[1e30,'1e30'],'a':1}}", "{'a':1.0,'b':[10e29,'1e30']}", "{'a':1,'b':[1e31,'1e30']}"),
        ("{'uniqueItems':true}", "[100000000000000000001,1e20]", "[100000000000000000000,1e20]"),
        ("{}", "1e30", "01e30"),
    ] {
        assert_eq!(complaint(&schema(text), valid), "", "{text}");
        assert_ne!(complaint(&schema(text), invalid), "", "{text}");
    }
}

#[test]
fn nested_repetitions_and_long_texts_are_matched() {
    let (words, sentence) =
        (r"^(\\w{1,30} ?){1,20}$", "'The quick brown fox jumps over the lazy dog again and again.'");
    for (text, valid) in [
        (format!("{{'not':{{'pattern':'{words}'}}}}"), sentence.to_owned()),
        (format!("{{'patternProperties':{{'{words}':false}}}}"), format!("{{{sentence}:1}}")),
        ("{'pattern':'[^@]{1,500}@x'}".to_owned(), format!("'{}@x'", "a".repeat(1500))),
        (r"{'pattern':'^\\p{L}{1,20}'}".to_owned(), format!("'{}'", "a".repeat(300_000))),
    ] {
        assert_eq!(complaint(&schema(&text), &valid), "", "{text}");
    }
}

#[test]
fn long_lists_of_values_and_fields_are_checked() {
    let list = |item: &str| Vec::from_iter((0..6000).map(|n| item.replace('@', &n.to_string()))).join(",");
    let codes = schema(&format!("{{'items':{{'enum':[null,{}]}}}}", list("'code @'")));
    assert_eq!(complaint(&codes, &format!("[{}]", list("'code @'"))), "");
    assert_eq!(complaint(&codes, "[null,'code']"), "the field [1] is none of the values that enum or const allows");
    let fields = schema(&format!("{{'properties':{{{}}}}}", list("'p@':{'oneOf':[{'type':'null'},{'maxLength':1}]}")));
    assert_eq!(complaint(&fields, "{'p1':'a','p2':'ab'}"), "the field p2 breaks maxLength 1 with 2");
}
