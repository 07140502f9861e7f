use raftsman_schemas::{Dialect, Format, Import, Schema};

use super::{assert_rejected, complaint, expand, parse_with, schema};

#[test]
fn texts_lose_white_space_and_are_sorted_only_on_request() {
    let parsed = schema("{ 'title' : 'Ä b',\n 'properties': { 'z': {'maximum': 1.50}, 'a': {'enum': [2, 1]} } }");
    assert_eq!(
        parsed.canonical_text(),
        expand("{'title':'Ä b','properties':{'z':{'maximum':1.50},'a':{'enum':[2,1]}}}")
    );
    assert_eq!(
        parsed.normalized_text(),
        expand("{'properties':{'a':{'enum':[2,1]},'z':{'maximum':1.50}},'title':'Ä b'}")
    );
    assert_eq!(parsed.record_name(b"{}").as_deref(), Some("Ä b"));
    assert_eq!(schema("true").record_name(b"{}"), None);
}

#[test]
fn a_rejection_says_what_is_wrong_and_where() {
    for (text, expected) in [
        ("{'type':", "cannot be read as JSON"),
        ("'string'", "at #: a schema must be an object or a boolean"),
        ("{'properties':{'a':{'type':'int'}}}", "at #/properties/a/type: \"int\" is not a type"),
        ("{'type':[]}", "is not a type"),
        ("{'anyOf':[{},1]}", "at #/anyOf/1: a schema must be"),
        ("{'oneOf':[]}", "at least one schema"),
        ("{'required':true}", "at #/required: it must be an array"),
        ("{'required':[1]}", "names of properties"),
        ("{'maxLength':-1}", "an integer"),
        ("{'multipleOf':0}", "greater than 0"),
        ("{'exclusiveMinimum':true}", "must be a number"),
        ("{V4,'exclusiveMinimum':1}", "true or false"),
        ("{V2020,'items':[{}]}", "at #/items: a schema must be"),
        ("{'pattern':'(a'}", "parentheses"),
        ("{'pattern':'[z-a]'}", "invalid character class range"),
        ("{'pattern':'\\\\p{Nothing}'}", "property not found"),
        ("{'$ref':'#/definitions/a'}", "#/definitions/a, which does not exist"),
        ("{'$ref':'#a'}", "#a, which does not exist"),
        ("{'$ref':'#/title','title':'a'}", "a schema must be"),
    ] {
        assert_rejected(text, expected);
    }
    let error = parse_with("{}", &[("a.json", "{'type':1}")]).err().unwrap();
    assert!(error.starts_with("at a.json#/type"), "{error}");
}

#[test]
fn references_lead_to_imports_by_name_or_id() {
    let text = "{'type':'string'}";
    let rows: [(&str, &[(&str, &str)]); 11] = [
        ("{'$ref':'a.json'}", &[("a.json", text)]),
        ("{'$ref':'./x/../a.json#'}", &[("a.json", text)]),
        ("{'$ref':'https://example.com/a'}", &[("https://example.com/a", text)]),
        ("{'$id':'https://example.com/x/top','allOf':[{'$ref':'../a'}]}", &[("https://example.com/a", text)]),
        ("{'$id':'https://example.com/top','allOf':[{'$ref':'a.json'}]}", &[("a.json", text)]),
        ("{'$ref':'urn:x:a'}", &[("other", "{'$id':'urn:x:a','type':'string'}")]),
        ("{'$ref':'d/b'}", &[("d/a", text), ("d/b", "{'$ref':'a'}")]),
        ("{'$ref':'a#/x/b~1c%20d'}", &[("a", "{'x':{'b/c d':{'type':'string'}}}")]),
        ("{'$ref':'a#s'}", &[("a", "{V2019,'$defs':{'x':{'$anchor':'s','type':'string'}}}")]),
        ("{'$ref':'a#s'}", &[("a", "{V4,'definitions':{'x':{'id':'#s','type':'string'}}}")]),
        ("{'$ref':'a','$defs':{'x':{'$id':'a','type':'string'}}}", &[("a", "false")]),
    ];
    for (text, imports) in rows {
        let parsed = parse_with(text, imports).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(complaint(&parsed, "'a'"), "", "{text}");
        assert_eq!(complaint(&parsed, "1"), "the value must be string, not integer", "{text}");
    }
}

#[test]
fn a_reference_may_begin_with_a_byte_order_mark() {
    let imports = [Import { name: "a", text: "\u{feff}{}" }];
    assert_eq!(Schema::parse(Format::Json, &expand("{'$ref':'a'}"), &imports).err(), None);
}

#[test]
fn a_dynamic_reference_leads_to_the_outermost_anchor() {
    for (draft, anchor, reference) in [
        ("V2019", "'$recursiveAnchor':true", "'$recursiveRef':'#'"),
        ("V2020", "'$dynamicAnchor':'node'", "'$dynamicRef':'#node'"),
    ] {
        let tree = format!("{{{draft},{anchor},'items':{{{reference}}}}}");
        let narrow = format!("{{{draft},{anchor},'$ref':'tree','maxItems':1}}");
        let parsed = parse_with(&narrow, &[("tree", &tree)]).unwrap();
        assert_eq!(complaint(&parsed, "[[1,2]]"), "the field [0] breaks maxItems 1 with 2");
        let both = "{'properties':{'a':{'$ref':'tree'},'b':{'$ref':'narrow'}}}";
        let parsed = parse_with(both, &[("tree", &tree), ("narrow", &narrow)]).unwrap();
        assert_eq!(complaint(&parsed, "{'a':[[1,2]],'b':[[1,2]]}"), "the field b[0] breaks maxItems 1 with 2");
    }
}

#[test]
fn the_metaschemas_of_the_drafts_are_built_in() {
    for url in [
        "http://json-schema.org/draft-04/schema#",
        "https://json-schema.org/draft-06/schema",
        "http://json-schema.org/draft-07/schema#",
        "https://json-schema.org/draft/2019-09/schema",
        "http://json-schema.org/draft/2020-12/schema",
    ] {
        let parsed = schema(&format!("{{'items':{{'$ref':'{url}'}}}}"));
        assert_eq!(complaint(&parsed, "[{'not':{'maxLength':1}}]"), "", "{url}");
        assert_eq!(
            complaint(&parsed, "[{'not':{'maxLength':-1}}]"),
            "the field [0].not.maxLength breaks minimum 0 with -1"
        );
    }
}

#[test]
fn a_file_is_not_read() {
    let path = std::env::temp_dir().join(format!("raftsman-json-schema-{}.json", std::process::id()));
    std::fs::write(&path, expand("{V4,'type':'string'}")).unwrap();
    let (path_text, url) = (path.display().to_string(), format!("file://{}", path.display()));
    let references = [&url, &path_text].map(|name| parse_with(&format!("{{'$ref':'{name}'}}"), &[]));
    let relative = parse_with(&format!("{{'$id':'file:///','not':{{'$ref':'{}'}}}}", &path_text[1..]), &[]);
    let as_metaschema = parse_with(&format!("{{'$schema':'{url}','const':1}}"), &[]);
    std::fs::remove_file(&path).unwrap();

    for result in references.into_iter().chain([relative]) {
        assert!(result.err().unwrap().contains("no URL or file is ever fetched"));
    }
    // The file's draft 4 would not know `const`.
    assert_ne!(complaint(&as_metaschema.unwrap(), "2"), "");
}
