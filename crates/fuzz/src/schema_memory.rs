//! Compares the memory estimates of `raftsman-schemas` with a counting allocator.

use raftsman_schemas::Format::{Avro, Json, Protobuf};
use raftsman_schemas::{Format, Schema};

use crate::memory::{measured, retained};

/// Repeats the part between `<<` and `>>`, with a new number for each `@`.
fn repeated(template: &str, separator: &str, count: usize) -> String {
    let (before, rest) = template.split_once("<<").unwrap();
    let (item, after) = rest.split_once(">>").unwrap();
    let items: Vec<_> = (1..=count).map(|number| item.replace('@', &number.to_string())).collect();
    [before, &items.join(separator), after].concat().replace('\'', "\"").replace("LONG", &"n".repeat(400))
}

const SCHEMAS: &[(Format, &str)] = &[
    (Avro, "{'type':'record','name':'R','fields':[<<{'name':'f@','type':'int'}>>]}"),
    (Avro, "{'type':'record','name':'LONG.R','fields':[<<{'name':'f@','type':['null','R']}>>]}"),
    (Avro, "[<<{'type':'record','name':'R@','a':1,'fields':[{'name':'f','type':{'type':'int','a':1},'a':1}]}>>]"),
    (Avro, "{'type':'enum','name':'E','symbols':[<<'s@'>>]}"),
    (Avro, "{'type':'int','a':[<<[[0]]>>]}"),
    (Protobuf, "syntax='proto3'; message M { <<int32 f@ = @;>> }"),
    (Protobuf, "syntax='proto3'; message M { <<map<int32,M> f@ = @ [deprecated=true];>> }"),
    (Protobuf, "syntax='proto3'; package LONG; <<message M@ { M@ f = 1; }>>"),
    (Protobuf, "syntax='proto3'; <<message M@ {}>>"),
    (Protobuf, "syntax='proto3'; <<enum E@ { V@ = 0; }>>"),
    (Json, "{'properties':{<<'p@':{'type':'string'}>>}}"),
    (Json, "{'properties':{<<'p@':{'type':'string','maxLength':9,'format':'date','pattern':'a@'}>>}}"),
    (Json, "{'properties':{<<'p@':{'oneOf':[{'type':'null'},{'$ref':'#'}]}>>}}"),
    (Json, "{'anyOf':[<<{'properties':{'LONG':{'const':@}},'required':['a'],'additionalProperties':false}>>]}"),
    (Json, "{'allOf':[<<{'contains':{'minimum':1,'maximum':2,'multipleOf':1,'minItems':1,'maxProperties':1}}>>]}"),
    (
        Json,
        "{'allOf':[<<{'anyOf':[{'properties':{'a':true}}],'unevaluatedProperties':false,'unevaluatedItems':false}>>]}",
    ),
    (Json, "{'properties':{<<'p@':{'$ref':'#/$defs/a','minItems':1}>>},'$defs':{'a':{'enum':[1]}}}"),
    (Json, "{'properties':{<<'p@':{'anyOf':[{'$ref':'#'}],'unevaluatedProperties':false}>>}}"),
    (Json, "{'enum':[<<{'a':[@]}>>]}"),
    (Json, "{'enum':[<<'@'>>]}"),
    (Json, "{'oneOf':[<<{'const':'c@'}>>]}"),
    (Json, "{'properties':{<<'p@':{'type':'number','minimum':@}>>}}"),
    (Json, "{'dependencies':{<<'p@':['a']>>}}"),
];

/// Returns a description if the schema takes more than its estimate.
fn excess(format: Format, text: &str, payload: &str) -> Option<String> {
    let ((schema, held), peak) = measured(|| {
        retained(|| {
            let schema = Schema::parse(format, text, &[]).unwrap();
            assert!(
                !schema.validate(payload.as_bytes()).is_err_and(|why| why.0.contains("cannot be checked")),
                "{text:.99}"
            );
            schema
        })
    });
    let estimate = schema.memory();
    let figures = format!("{held} held, {peak} at the peak, {estimate} estimated for {text:.99}");
    println!("{figures}");
    (held > estimate || peak > 3 * estimate).then_some(figures)
}

#[test]
#[ignore = "slow"]
fn a_schema_takes_at_most_its_estimate() {
    // The libraries build their own tables on first use.
    for (format, template) in SCHEMAS {
        excess(*format, &repeated(template, "", 1), "{}");
    }
    let mut found = Vec::new();
    for (format, template) in SCHEMAS {
        found.extend(excess(*format, &repeated(template, if *format == Protobuf { "" } else { "," }, 300), "{}"));
    }
    let name = format!(r#"{{"{}":1}}"#, "aÄ1ж".repeat(20));
    for pattern in [
        r"^[\\p{L} ]{1,255}@",
        r"\\p{L}{9}@",
        "[a-z]+.{0,300}@",
        r"(?=.*\\d)(?!\\p{Lu}+x)\\b\\S+@",
        "a{1,900}b+c{2}d+@",
    ] {
        found.extend(excess(
            Json,
            &repeated(&format!("{{'patternProperties':{{<<'{pattern}':false>>}}}}"), ",", 2),
            &name,
        ));
    }
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn patterns_with_long_repetitions_stay_small() {
    let text = repeated(r"{'allOf':[<<{'pattern':'^[\\p{L} ]{1,10@}$'}>>]}", ",", 20);
    let (result, peak) = measured(|| Schema::parse(Json, &text, &[]).unwrap().validate(b"\"Anna\""));
    assert!(result.is_ok() && peak < 8 << 20, "{result:?} with {peak} bytes");
}

#[test]
fn a_value_above_the_budget_is_rejected_before_it_is_parsed() {
    let value = format!(r#"{{"p":[{}{{}}]}}"#, r#"{"x":1},"#.repeat(700_000));
    for (format, text) in [(Avro, "\"int\""), (Protobuf, "message M {}"), (Json, "{}")] {
        let schema = Schema::parse(format, text, &[]).unwrap();
        let (result, peak) = measured(|| schema.encode(&value));
        assert!(result.unwrap_err().0.contains("the limit is 96 MiB") && peak < 4 << 20, "{format:?}: {peak}");
    }
}
