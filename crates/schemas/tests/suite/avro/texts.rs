//! Which texts are accepted, and how they are printed.

use raftsman_schemas::Dialect;

use super::{assert_rejected, field, json, parse, parse_with, record, schema};

/// Texts, and what Java prints for them.
pub const ACCEPTED: &[(&str, &str)] = &[
    (" {'type': 'string', 'doc': 'dropped'} ", "'string'"),
    ("[]", "[]"),
    ("/* a */ { // b\n'type': 'int', 'x': '\\'//', 'y': '\\\\'/**/}", "{'type':'int','x':'\\'//','y':'\\\\'}"),
    ("{'z':1,'type':'int','a':{'z':1,'a':2},'z':3}", "{'type':'int','z':3,'a':{'z':1,'a':2}}"),
    (
        "{'type':'int','1':[1.50,1e2,1e7,0.0001,-0,-0.0,123456789012345678901234,0.30000000000000004]}",
        "{'type':'int','1':[1.5,100.0,1.0E7,1.0E-4,0,-0.0,123456789012345678901234,0.30000000000000004]}",
    ),
    (
        "{'scale':2,'logicalType':'decimal','type':'bytes','precision':-1}",
        "{'type':'bytes','scale':2,'logicalType':'decimal','precision':-1}",
    ),
    (
        "{'aliases':['a.G','b.G','G','H'],'x':1,'size':0,'doc':'\\u00e9\\u001f\\/\\n','name':'a.F','type':'fixed'}",
        "{'type':'fixed','name':'F','namespace':'a','doc':'é\\u001F/\\n','size':0,'x':1,'aliases':['G','b.G','H']}",
    ),
    (
        "{'default':'Ä','symbols':['Ä'],'name':'.Größe','namespace':'ignored','type':'enum'}",
        "{'type':'enum','name':'Größe','symbols':['Ä'],'default':'Ä'}",
    ),
    (
        "{'connect.name':'db.Value','type':'error','name':'V','fields':[
          {'x':null,'aliases':['b','b'],'order':'IGNORE','default':'1e3','doc':'d','type':'float','name':'a'},
          {'name':'n','type':'double','default':'NaN','order':'ascending'},
          {'name':'u','type':['null','int'],'default':1}]}",
        "{'type':'error','name':'V','fields':[\
         {'name':'a','type':'float','doc':'d','default':1000.0,'order':'ignore','aliases':['b'],'x':null},\
         {'name':'n','type':'double','default':'NaN'},\
         {'name':'u','type':['null','int'],'default':1}],'connect.name':'db.Value'}",
    ),
    (
        "{'type':'record','name':'a.R','fields':[{'name':'next','type':['null','a.R']},
          {'name':'b','type':{'type':'fixed','name':'F','namespace':'','size':1}},{'name':'c','type':'F'},
          {'name':'d','type':{'type':'fixed','name':'map','size':1}},{'name':'e','type':'a.map'}]}",
        "{'type':'record','name':'R','namespace':'a','fields':[{'name':'next','type':['null','R']},\
         {'name':'b','type':{'type':'fixed','name':'F','namespace':'','size':1}},{'name':'c','type':'F'},\
         {'name':'d','type':{'type':'fixed','name':'map','size':1}},{'name':'e','type':'a.map'}]}",
    ),
    (
        "[{'type':'array','items':'F'},{'type':'fixed','name':'F','size':1}]",
        "[{'type':'array','items':{'type':'fixed','name':'F','size':1}},'F']",
    ),
    (
        "[{'type':'fixed','name':'F','size':1},{'type':'map','values':{'type':'fixed','name':'F','size':1,'doc':''}}]",
        "[{'type':'fixed','name':'F','size':1},{'type':'map','values':'F'}]",
    ),
];

/// Texts that Java rejects too, and a part of our message.
pub const REJECTED: &[(&str, &str)] = &[
    ("", "not valid JSON"),
    ("/* é */\n'int' x", "line 2 column 7"),
    ("/* 'int'", "not valid JSON"),
    ("5", "5 is not a type"),
    ("'integer'", "the type \"integer\" is not defined"),
    ("{}", "\"type\" is missing"),
    ("{'type':{'type':'int'}}", "\"type\" must be a string"),
    ("{'type':'array'}", "\"items\" is missing"),
    ("{'type':'map','items':'int'}", "\"values\" is missing"),
    ("['int',['null']]", "cannot be a branch"),
    ("['int',{'type':'int','logicalType':'date'}]", "the branch \"int\" twice"),
    ("{'type':'fixed','size':1}", "\"name\" is missing"),
    ("{'type':'fixed','name':'F','size':-1}", "\"size\" must be"),
    ("{'type':'fixed','name':'F','size':1.0}", "\"size\" must be"),
    ("{'type':'fixed','name':'1F','size':1}", "not a valid name"),
    ("{'type':'fixed','name':'F','namespace':'a-b','size':1}", "\"a-b.F\" is not a valid name"),
    ("{'type':'fixed','name':'int','size':1}", "name of a primitive"),
    ("{'type':'fixed','name':'F','size':1,'aliases':'G'}", "must be an array"),
    ("{'type':'fixed','name':'F','size':1,'aliases':['G!']}", "not a valid name"),
    ("{'type':'enum','name':'E','symbols':['A','A']}", "the symbol \"A\" twice"),
    ("{'type':'enum','name':'E','symbols':[1]}", "only strings"),
    ("{'type':'enum','name':'E','symbols':['A B']}", "not a valid name"),
    ("{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not one of its symbols"),
    ("{'type':'record','name':'R'}", "R: \"fields\" is missing"),
    ("{'type':'record','name':'R','fields':['a']}", "a field needs"),
    ("{'type':'record','name':'R','fields':[{'name':'a'}]}", "R.a: \"type\" is missing"),
    ("{'type':'record','name':'R','fields':[{'name':'a','type':'int'},{'name':'a','type':'int'}]}", "\"a\" twice"),
    ("{'type':'record','name':'R','fields':[{'name':'a','type':'int','order':'up'}]}", "\"order\" must be"),
    ("{'type':'record','name':'R','fields':[{'name':'a','type':'int','default':null}]}", "R.a: the default is null"),
    ("{'type':'record','name':'R','fields':[{'name':'a','type':'int','default':2147483648}]}", "does not fit"),
    ("{'type':'record','name':'R','fields':[{'name':'a','type':'float','default':'inf'}]}", "does not fit"),
    ("[{'type':'fixed','name':'a.F','size':1},{'type':'array','items':'F'}]", "\"F\" is not defined"),
    (
        "[{'type':'fixed','name':'F','size':1},{'type':'array','items':{'type':'fixed','name':'F','size':2}}]",
        "two different definitions",
    ),
];

#[test]
fn canonical_text_is_that_of_java() {
    for (text, canonical) in ACCEPTED {
        assert_eq!(schema(text).canonical_text(), json(canonical));
    }
}

/// Java accepts this up to Avro 1.12.1, so registered schemas may contain it.
#[test]
fn a_reference_may_be_an_object() {
    let record = |next| format!("{{'type':'record','name':'R','fields':[{{'name':'next','type':['null',{next}]}}]}}");
    assert_eq!(schema(&record("{'type':'R','lost':1}")).canonical_text(), json(&record("'R'")));
}

#[test]
fn invalid_schemas_are_rejected_with_the_reason() {
    for (text, message) in REJECTED {
        assert_rejected(parse(text), message);
    }
}

#[test]
fn normalizing_gives_full_names_and_one_order_and_keeps_docs_and_defaults() {
    let normalized = "{'type':'record','name':'a.R','doc':'d','fields':[{'name':'f','type':\
        {'type':'map','values':['null','a.R']},'default':{'j':null,'k':null},'aliases':['g','h']}],\
        'x':{'p':1,'q':2},'y':1,'aliases':['a.P','a.Q']}";
    let other = "{'y':1,'x':{'q':2,'p':1},'aliases':['Q','P'],'namespace':'a','name':'R','type':'record','doc':'d',
        'fields':[{'aliases':['h','g'],'default':{'k':null,'j':null},'name':'f',
        'type':{'type':'map','values':[{'type':'null'},'R']}}]}";
    assert_eq!(schema(other).normalized_text(), json(normalized));
    assert_eq!(schema(normalized).normalized_text(), json(normalized));
}

#[test]
fn a_short_name_can_mean_an_enclosing_record() {
    let next = field("next", "['null','R']");
    let shadowing = format!("[{},{}]", record("R", ""), record("a.R", &next));
    assert!(schema(&shadowing).normalized_text().contains(&json("['null','a.R']")));
    let without_namespace = record("R", &field("inner", &record("a.Inner", &next)));
    assert!(schema(&without_namespace).normalized_text().contains(&json("['null','R']")));
}

#[test]
fn imported_types_are_used_and_printed_by_name() {
    let imports = ["{'type':'enum','name':'a.Unit','symbols':['KG','L']}", &record("a.Item", &field("unit", "'Unit'"))];
    let imports = imports.map(json);
    let order = parse_with(&json(&record("a.Order", &field("item", "'a.Item'"))), &imports).unwrap();
    let canonical = "{'type':'record','name':'Order','namespace':'a','fields':[{'name':'item','type':'Item'}]}";
    assert_eq!(order.canonical_text(), json(canonical));
    assert_eq!(order.decode(&[2]).unwrap(), json("{'item':{'unit':'L'}}"));
    assert_eq!(order.record_name(&[]).as_deref(), Some("a.Order"));

    let union = parse_with(&json("[ 'a.Item', 'a.Unit', 'int' ]"), &imports).unwrap();
    assert_eq!(union.canonical_text(), json("['a.Item','a.Unit','int']"));
    assert_eq!(union.record_name(&[0, 0]).as_deref(), Some("a.Item"));
    assert_eq!(union.record_name(&[2, 0]).as_deref(), Some("a.Unit"));
    assert_eq!([&[4, 0][..], &[6], &[]].map(|payload| union.record_name(payload)), [None, None, None]);

    assert_rejected(parse_with("\"a.Item\"", &imports[1..]), "in the reference \"import\": the type \"a.Unit\" is not");
    assert_rejected(parse_with(&json(&record("a.Item", "")), &imports), "two different definitions");
}
