use raftsman_schemas::Dialect;

use super::{parse_with, rules, schema};

/// Two schemas, the problems of the first as the reader, and those of the second as the reader.
#[track_caller]
fn check(rows: &[(&str, &str, &str, &str)]) {
    let mut wrong = Vec::new();
    for (first, second, first_reads, second_reads) in rows {
        let (a, b) = (schema(first), schema(second));
        let found = (rules(&a, &b), rules(&b, &a));
        if (found.0.as_str(), found.1.as_str()) != (*first_reads, *second_reads) {
            wrong.push(format!("{first} and {second}: {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn types_and_listed_values() {
    check(&[
        ("{'type':'integer'}", "{'type':'number'}", "TYPE_NARROWED", ""),
        ("{'type':'string'}", "{'type':['null','string']}", "TYPE_NARROWED", ""),
        ("{'type':'string'}", "{'type':'boolean'}", "TYPE_CHANGED", "TYPE_CHANGED"),
        ("{'type':'string'}", "true", "TYPE_NARROWED", ""),
        ("false", "{}", "TYPE_CHANGED", ""),
        ("false", "{'not':{}}", "", ""),
        ("{'enum':['a']}", "{'enum':['b','a']}", "ENUM_ARRAY_NARROWED", ""),
        ("{'enum':['a','c']}", "{'enum':['a','b']}", "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"),
        ("{'const':'a'}", "{'const':'b'}", "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"),
        ("{'const':{'a':1,'b':20}}", "{'enum':[{'b':2e1,'a':1.0}]}", "", ""),
        ("{'enum':['a','bc']}", "{'type':'string','maxLength':2}", "TYPE_NARROWED", ""),
        ("{'enum':['a','bc']}", "{'type':'string','maxLength':1}", "TYPE_NARROWED", "MAX_LENGTH_ADDED"),
        ("{'enum':[true,false]}", "{'type':'boolean'}", "", ""),
    ]);
}

#[test]
fn each_bound_may_be_loosened_or_dropped() {
    let bounds = [
        ("maximum", "MAXIMUM"),
        ("minimum", "MINIMUM"),
        ("exclusiveMaximum", "EXCLUSIVE_MAXIMUM"),
        ("exclusiveMinimum", "EXCLUSIVE_MINIMUM"),
        ("maxLength", "MAX_LENGTH"),
        ("minLength", "MIN_LENGTH"),
        ("maxItems", "MAX_ITEMS"),
        ("minItems", "MIN_ITEMS"),
        ("maxProperties", "MAX_PROPERTIES"),
        ("minProperties", "MIN_PROPERTIES"),
    ];
    for (keyword, rule) in bounds {
        let (loose, change) = if rule.contains("MAX") { (10, "DECREASED") } else { (2, "INCREASED") };
        let (tight, loose) = (format!("{{'{keyword}':9}}"), format!("{{'{keyword}':{loose}}}"));
        check(&[(&tight, "{}", &format!("{rule}_ADDED"), ""), (&tight, &loose, &format!("{rule}_{change}"), "")]);
    }
}

#[test]
fn numbers_and_strings() {
    check(&[
        ("{'exclusiveMaximum':5}", "{'maximum':5}", "EXCLUSIVE_MAXIMUM_ADDED", ""),
        ("{V4,'minimum':5,'exclusiveMinimum':true}", "{'exclusiveMinimum':5}", "", ""),
        ("{'minimum':-1.5}", "{'minimum':-2}", "MINIMUM_INCREASED", ""),
        ("{'maximum':9007199254740992}", "{'maximum':9007199254740993}", "MAXIMUM_DECREASED", ""),
        ("{'minLength':0}", "{}", "", ""),
        ("{'type':'string','maximum':1}", "{'type':'string'}", "", ""),
        ("{'multipleOf':2}", "{}", "MULTIPLE_OF_ADDED", ""),
        ("{'multipleOf':0.3}", "{'multipleOf':0.1}", "MULTIPLE_OF_EXPANDED", ""),
        ("{'multipleOf':4}", "{'multipleOf':6}", "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"),
        ("{'type':'integer'}", "{'type':'integer','multipleOf':0.5}", "", ""),
        ("{'pattern':'^a'}", "{}", "PATTERN_ADDED", ""),
        ("{'pattern':'^a'}", "{'pattern':'^(?!b)'}", "PATTERN_CHANGED", "PATTERN_CHANGED"),
    ]);
}

#[test]
fn open_closed_and_partly_open_objects() {
    let a = "'properties':{'a':{'type':'integer'}}";
    let closed = "'additionalProperties':false";
    let (added, removed) = (
        "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL@a",
        "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL@a",
    );
    check(&[
        (&format!("{{{a}}}"), "{}", "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL@a", ""),
        ("{'properties':{'a':{'description':'anything'},'b':true}}", "{}", "", ""),
        (&format!("{{{closed}}}"), &format!("{{{a},{closed}}}"), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL@a", ""),
        (&format!("{{{a},{closed}}}"), &format!("{{{a}}}"), "ADDITIONAL_PROPERTIES_REMOVED@*", ""),
    ]);
    for rest in ["'additionalProperties':{'type':'T'}", "'patternProperties':{'^a':{'type':'T'}}"] {
        let (numbers, strings) = (rest.replace('T', "number"), rest.replace('T', "string"));
        let both = "'properties':{'a':{'type':'number'}}";
        check(&[(&format!("{{{both},{numbers}}}"), &format!("{{{numbers}}}"), "", "")]);
        let removal = if rest.contains("pattern") { "" } else { removed };
        check(&[(&format!("{{{a},{strings}}}"), &format!("{{{strings}}}"), added, removal)]);
    }
    check(&[
        (
            "{'additionalProperties':{'maxLength':1}}",
            "{'additionalProperties':{'maxLength':2}}",
            "ADDITIONAL_PROPERTIES_NARROWED@*, MAX_LENGTH_DECREASED@*",
            "",
        ),
        (
            &format!("{{'patternProperties':{{'^s_':{{'type':'string'}}}},{closed}}}"),
            &format!("{{'patternProperties':{{'^s_':{{'type':'string'}},'^i_':{{'type':'integer'}}}},{closed}}}"),
            "ADDITIONAL_PROPERTIES_REMOVED@*",
            "",
        ),
        (
            &format!("{{'patternProperties':{{'^s':{{'minimum':1}},'^x?s':{{'maximum':2}}}},{closed}}}"),
            &format!("{{'patternProperties':{{'^s':{{'minimum':1}}}},{closed}}}"),
            "ADDITIONAL_PROPERTIES_NARROWED@/^x?s/, MAXIMUM_ADDED@/^x?s/",
            "ADDITIONAL_PROPERTIES_REMOVED@*",
        ),
    ]);
}

#[test]
fn required_properties_and_dependencies() {
    check(&[
        ("{'required':['a','b']}", "{'required':['b']}", "REQUIRED_ATTRIBUTE_ADDED@a", ""),
        ("{'properties':{'a':{'default':1}},'required':['a']}", "{'properties':{'a':{}}}", "", ""),
        (
            "{'properties':{'a':{}},'required':['a'],'additionalProperties':false}",
            "{'additionalProperties':false}",
            "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL@a",
            "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL@a",
        ),
        ("{'dependencies':{'a':['b']}}", "{}", "DEPENDENCY_ARRAY_ADDED@a", ""),
        (
            "{'dependencies':{'a':['b','c']}}",
            "{V2019,'dependentRequired':{'a':['b']}}",
            "DEPENDENCY_ARRAY_EXTENDED@a",
            "",
        ),
        (
            "{'dependencies':{'a':['b']}}",
            "{'dependencies':{'a':['c']}}",
            "DEPENDENCY_ARRAY_CHANGED@a",
            "DEPENDENCY_ARRAY_CHANGED@a",
        ),
        ("{'dependencies':{'a':['b']}}", "{'required':['b']}", "", "REQUIRED_ATTRIBUTE_ADDED@b"),
        ("{'dependencies':{'a':{'minProperties':2}}}", "{}", "DEPENDENCY_SCHEMA_ADDED@a", ""),
        (
            "{'dependencies':{'a':{'minProperties':3}}}",
            "{V2020,'dependentSchemas':{'a':{'minProperties':2}}}",
            "MIN_PROPERTIES_INCREASED",
            "",
        ),
    ]);
}

#[test]
fn arrays_and_tuples() {
    check(&[
        ("{'items':{'type':'integer'}}", "{'items':{'type':'number'}}", "TYPE_NARROWED@[]", ""),
        ("{'uniqueItems':true}", "{'uniqueItems':false}", "UNIQUE_ITEMS_ADDED", ""),
        ("{'items':[{},{'type':'null'}]}", "{'items':[{}]}", "ITEM_ADDED_TO_OPEN_CONTENT_MODEL@[1]", ""),
        ("{'items':[{'type':'integer'}]}", "{V2020,'prefixItems':[{'type':'number'}]}", "TYPE_NARROWED@[0]", ""),
        ("{'items':[{}],'additionalItems':false}", "{'items':[{}]}", "ADDITIONAL_ITEMS_REMOVED@[]", ""),
        (
            "{'items':[{}],'additionalItems':false}",
            "{V2020,'prefixItems':[{},{'type':'null'}],'items':false}",
            "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL@[1]",
            "",
        ),
        (
            "{'items':[{'type':'null'}],'additionalItems':{'type':'string'}}",
            "{'items':{'type':'string'}}",
            "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL@[0]",
            "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL@[0]",
        ),
        (
            "{'items':[{}],'additionalItems':{'type':'integer'}}",
            "{'items':[{}],'additionalItems':{'type':'number'}}",
            "ADDITIONAL_ITEMS_NARROWED@[], TYPE_NARROWED@[]",
            "",
        ),
    ]);
}

#[test]
fn combinations() {
    let event =
        |kind: &str, id: &str| format!("{{'properties':{{'kind':{{'const':'{kind}'}},'id':{{'type':'{id}'}}}}}}");
    let (a, b, wider_b) = (event("a", "string"), event("b", "integer"), event("b", "number"));
    check(&[
        ("{'anyOf':[{'type':'null'}]}", "{'anyOf':[{'type':'string'},{'type':'null'}]}", "SUM_TYPE_NARROWED", ""),
        ("{'type':'null'}", "{'oneOf':[{'type':'string'},{'type':'null'}]}", "TYPE_NARROWED", ""),
        ("{'type':['null','string']}", "{'oneOf':[{'type':'string'},{'type':'null'}]}", "", ""),
        ("{'enum':[1,2]}", "{'oneOf':[{'const':2},{'const':1}]}", "", ""),
        (
            &format!("{{'oneOf':[{a},{b}]}}"),
            &format!("{{'oneOf':[{wider_b},{a}]}}"),
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED, TYPE_NARROWED@id",
            "",
        ),
        (
            "{'oneOf':[{'minimum':1},{'maximum':5}]}",
            "{'anyOf':[{'minimum':1},{'maximum':5}]}",
            "COMBINED_TYPE_CHANGED",
            "",
        ),
        ("{'anyOf':[{'type':'null'},{'type':'string'}]}", "{'oneOf':[{'type':'string'},{'type':'null'}]}", "", ""),
        (
            "{'allOf':[{'minimum':1},{'maximum':5}]}",
            "{'allOf':[{'minimum':1}]}",
            "PRODUCT_TYPE_EXTENDED, MAXIMUM_ADDED",
            "",
        ),
        ("{'allOf':[{'minimum':1},{'maximum':5}]}", "{'minimum':1,'maximum':5}", "", ""),
        ("{'not':{'type':'number'}}", "{'not':{'type':'integer'}}", "NOT_TYPE_EXTENDED", ""),
        ("{'type':'string','not':{'type':'null'}}", "{'type':'string'}", "", ""),
    ]);
}

#[test]
fn keywords_that_other_registries_skip_are_compared_too() {
    let changed = "KEYWORD_ADDED_OR_CHANGED";
    let base = "V2020,'allOf':[{'properties':{'a':{'type':'null'}}}],'unevaluatedProperties':false";
    let varying = "V2020,'anyOf':[{'properties':{'a':{}}},{'required':['b']}]";
    check(&[
        ("{'format':'date'}", "{}", changed, ""),
        ("{'format':'date'}", "{'format':'time'}", changed, changed),
        ("{'format':'date','enum':['x']}", "{'enum':['x']}", changed, ""),
        ("{'format':'int32'}", "{'format':'int64'}", changed, ""),
        ("{V4,'const':1}", "{V4,'const':2}", changed, changed),
        ("{'contains':{'minimum':2}}", "{'contains':{'minimum':1}}", changed, ""),
        ("{V2019,'contains':{},'maxContains':1}", "{V2019,'contains':{},'maxContains':2}", changed, ""),
        ("{'propertyNames':{'maxLength':2}}", "{'propertyNames':{'maxLength':3}}", changed, ""),
        ("{'if':{'minimum':1},'then':{'maximum':5}}", "{}", &format!("{changed}, MAXIMUM_ADDED"), ""),
        (
            "{'if':{'minimum':1},'then':{'maximum':5}}",
            "{'if':{'minimum':1},'then':{'maximum':6}}",
            "MAXIMUM_DECREASED",
            "",
        ),
        (
            &format!("{{{base}}}"),
            &format!("{{{base},'properties':{{'b':{{}}}}}}"),
            "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL@b",
            "",
        ),
        (&format!("{{{varying},'unevaluatedProperties':false}}"), &format!("{{{varying}}}"), changed, ""),
        ("{'title':'A','default':1,'connect.index':0,'type':'null'}", "{'description':'B','type':'null'}", "", ""),
    ]);
}

#[test]
fn later_keywords_count_where_no_draft_is_named() {
    let tuple = |item: &str| format!("{{'prefixItems':[{{'$ref':'#/$defs/a'}}],'$defs':{{'a':{{'type':'{item}'}}}}}}");
    let alias = |max: u8| format!("{{'$ref':'#/$defs/a','maxLength':{max},'$defs':{{'a':{{'type':'string'}}}}}}");
    check(&[
        (&tuple("integer"), &tuple("number"), "TYPE_NARROWED@[0]", ""),
        (&alias(1), &alias(2), "MAX_LENGTH_DECREASED", ""),
    ]);
}

#[test]
fn references_are_followed_also_in_circles() {
    let tree = |name: &str, id: &str| {
        let node =
            format!("{{'properties':{{'kids':{{'items':{{'$ref':'#/$defs/{name}'}}}},'id':{{'type':'{id}'}}}}}}");
        format!("{{'properties':{{'top':{{'$ref':'#/$defs/{name}'}}}},'$defs':{{'{name}':{node}}}}}")
    };
    check(&[
        (&tree("a", "integer"), &tree("b", "number"), "TYPE_NARROWED@top.id", ""),
        (
            "{'items':{'$ref':'#'},'maxItems':2}",
            "{'items':{'items':{'$ref':'#'},'maxItems':3},'maxItems':2}",
            "MAX_ITEMS_DECREASED@[]",
            "",
        ),
    ]);
    let order =
        |customer| parse_with("{'properties':{'lines':{'items':{'$ref':'line'}}}}", &[("line", customer)]).unwrap();
    let (old, new) = (order("{'properties':{'n':{'maximum':10}}}"), order("{'properties':{'n':{'maximum':0.05}}}"));
    assert_eq!(rules(&new, &old), "MAXIMUM_DECREASED@lines[].n");
    let explanation = &new.problems_reading(&old)[0].explanation;
    assert_eq!(explanation, "the reader has maximum 0.05, which is tighter than the writer's 10");
}

/// `inner` fits while `outer` is assumed to. Then `outer` fails, but only as one branch of a union.
#[test]
fn a_result_that_rested_on_a_false_assumption_is_forgotten() {
    let (outer, inner) = ("{'$ref':'#/$defs/outer'}", "{'$ref':'#/$defs/inner'}");
    let with = |a: &str, z: &str| {
        let first = format!("{{'type':'object','properties':{{'in':{inner},'z':{{'type':'{z}'}}}}}}");
        let definitions = format!("{{'outer':{first},'inner':{{'properties':{{'out':{outer}}}}}}}");
        schema(&format!("{{'properties':{{'a':{a},'b':{inner}}},'$defs':{definitions}}}"))
    };
    let reader = with(&format!("{{'anyOf':[{outer},{{'type':'object'}}]}}"), "integer");
    assert_eq!(rules(&reader, &with(outer, "number")), "TYPE_NARROWED@b.out.z");
}
