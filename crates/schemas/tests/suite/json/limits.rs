use raftsman_schemas::Dialect;

use super::{assert_rejected, complaint, rules, schema};

fn on_small_stack(test: fn()) {
    let thread = std::thread::Builder::new().stack_size(2 << 20).spawn(test).expect("a thread starts");
    assert!(thread.join().is_ok());
}

fn nest(open: &str, core: &str, close: &str, depth: usize) -> String {
    format!("{}{core}{}", open.repeat(depth), close.repeat(depth))
}

/// `count` definitions like `link`, in which NEXT refers to the next one, and then `last`.
fn chain(link: &str, count: usize, last: &str) -> String {
    let next = |index: usize| format!("{{'$ref':'#/$defs/{}'}}", index + 1);
    let links: String = (0..count).map(|index| format!("'{index}':{},", link.replace("NEXT", &next(index)))).collect();
    format!("{{V2020,'$ref':'#/$defs/0','$defs':{{{links}'{count}':{last}}}}}")
}

#[test]
fn circular_long_exponential_and_huge_schemas_are_rejected() {
    on_small_stack(|| {
        assert_rejected("{'$ref':'#'}", "forms a cycle");
        assert_rejected("{'anyOf':[{'type':'null'},{'not':{'$ref':'#'}}]}", "forms a cycle");
        assert_rejected("{'dependencies':{'a':{'$ref':'#'}}}", "forms a cycle");
        assert_rejected(&chain("NEXT", 2000, "{}"), "in a row");
        assert_rejected(&chain("{'anyOf':[NEXT,NEXT]}", 40, "false"), "schemas to one value");
        assert_rejected(&nest("{'not':", "{}", "}", 100_000), "levels deep");
        assert_rejected(&format!("{{'items':[{}{{}}]}}", "{'':0},".repeat(50_000)), "subschemas");
        assert_rejected(&nest(&format!("{{'$id':'{}/','not':", "a".repeat(500)), "{}", "}", 9), "longer than");
    });
}

#[test]
#[ignore = "slow"]
fn hostile_patterns_are_rejected_or_matched_quickly() {
    on_small_stack(|| {
        let with = |pattern: &str| format!("{{'pattern':'{pattern}'}}");
        for pattern in ["((a{100}){100}){100}", "a{99999999999999999999999}"] {
            assert!(complaint(&schema(&with(pattern)), "'a'").contains("too many steps"), "{pattern}");
        }
        assert!(complaint(&schema(&with(&r"\\p{L}".repeat(800))), "'a'").contains("MiB of memory"));
        assert_rejected(&with(&nest("(", "a", ")", 1000)), "groups nest");
        assert_rejected(&with(&"a".repeat(5000)), "longer than");
        assert_eq!(complaint(&schema(&with(&nest("(b|c", "a", ")+", 20))), "'b'"), "");
        let long = format!("'{}!'", "a".repeat(50_000));
        assert!(complaint(&schema(&with("^(a+)+$")), &long).contains("does not match"));
        for pattern in ["a[ab]{1000}c", "(?=.*)x", "^((?=.*).)*$", r"^(a|a)+\\1$"] {
            assert!(complaint(&schema(&with(pattern)), &long).contains("too many steps"), "{pattern}");
        }
        // A check that gives up must not count as a mismatch, which `not` and `patternProperties` would accept.
        let (slow, text) = (r"^(a|aa|(?=a)a)+\\1$", format!("'{}!'", "a".repeat(60)));
        assert!(complaint(&schema(&format!("{{'not':{}}}", with(slow))), &text).contains("too many steps"));
        let for_names = schema(&format!("{{'patternProperties':{{'{slow}':false}}}}"));
        assert!(complaint(&for_names, &format!("{{{text}:1}}")).contains("too many steps"));
    });
}

#[test]
#[ignore = "slow"]
fn the_deepest_schemas_and_payloads_fit_the_stack() {
    on_small_stack(|| {
        let with = |core| schema(&nest("{'items':", core, "}", 99));
        let (narrow, wide) = (with("{'type':'integer'}"), with("{'type':'number'}"));
        assert_eq!(rules(&narrow, &wide), format!("TYPE_NARROWED@{}", "[]".repeat(99)));
        assert_eq!(narrow.normalized_text(), narrow.canonical_text());

        let tree = schema("{'anyOf':[{'type':'null'},{'type':'object','additionalProperties':{'$ref':'#'}}]}");
        let deepest = nest("{\"a\":", "null", "}", 100);
        assert_eq!(complaint(&tree, &deepest), "");
        assert_eq!(tree.decode(deepest.as_bytes()).unwrap(), deepest);
        assert!(complaint(&tree, &nest("[", "", "]", 101)).contains("levels deep"));

        let link = "{'anyOf':[NEXT],'unevaluatedProperties':false}";
        let winding = schema(&chain(link, 40, "{'additionalProperties':{'$ref':'#'}}"));
        assert!(complaint(&winding, &deepest).contains("nested schemas"));
        let again = "{'additionalProperties':{'$ref':'#'}}";
        assert!(complaint(&schema(&chain("{'anyOf':[NEXT]}", 45, again)), &deepest).contains("nested schemas"));
        assert_eq!(complaint(&schema(&chain(link, 10, again)), "{'a':{}}"), "");
        assert_ne!(complaint(&schema(&chain(link, 15, "{'type':'null'}")), "{}"), "");
        let descending = "{'anyOf':[{'anyOf':[{'properties':{'a':NEXT}}]}],'unevaluatedProperties':false}";
        assert_ne!(complaint(&schema(&chain(descending, 200, "{}")), "{'b':1}"), "");
        assert_eq!(complaint(&schema(&chain("{'items':NEXT}", 3000, "{'$ref':'#'}")), "[[]]"), "");
    });
}

#[test]
fn validation_is_never_exponential_and_gives_up_when_it_is_quadratic() {
    let doubling = schema("{'allOf':[{'items':{'$ref':'#'}},{'items':{'$ref':'#'}}]}");
    assert_eq!(complaint(&doubling, &nest("[", "", "]", 60)), "");
    let wide = schema(&format!("{{'allOf':[{}true]}}", "{'items':{'minimum':0}},".repeat(200)));
    assert!(complaint(&wide, &format!("[{}0]", "0,".repeat(5000))).contains("too many steps"));
}

#[test]
fn a_comparison_visits_each_pair_once_and_gives_up_at_its_limits() {
    on_small_stack(|| {
        let pair = |link, count| [1, 2].map(|max| schema(&chain(link, count, &format!("{{'maximum':{max}}}"))));
        let [narrow, wide] = pair("{'properties':{'a':NEXT,'b':NEXT}}", 60);
        assert_eq!(rules(&wide, &narrow), "");
        assert_eq!(narrow.problems_reading(&wide).len(), 20);

        for link in ["{'properties':{'a':NEXT}}", "{'additionalProperties':{'anyOf':[NEXT,false]}}"] {
            let [narrow, wide] = pair(link, 300);
            assert_eq!(rules(&wide, &narrow), "SCHEMA_TOO_COMPLEX");
            assert_eq!(rules(&wide, &wide), "");
        }

        // Only the last union shows the bound, after 2^30 choices among the others.
        let unions = "{'anyOf':[{'minItems':1},{'minItems':2}]},".repeat(30);
        let writer = schema(&format!("{{'allOf':[{unions}{{'anyOf':[{{'maximum':1}}]}}]}}"));
        let reader = schema("{'maximum':1}");
        assert_eq!(rules(&reader, &writer), "SCHEMA_TOO_COMPLEX");
    });
}

#[test]
fn a_large_union_that_changes_everywhere_is_within_the_limits() {
    let events = |max: usize| {
        let event = |kind| format!("{{'properties':{{'kind':{{'const':{kind}}},'note':{{'maxLength':{max}}}}}}}");
        schema(&format!("{{'type':'object','oneOf':[{}]}}", (0..500).map(event).collect::<Vec<_>>().join(",")))
    };
    let (narrow, wide) = (events(1), events(2));
    assert_eq!(rules(&wide, &narrow), "");
    assert_eq!(rules(&narrow, &wide), "COMBINED_TYPE_SUBSCHEMAS_CHANGED, MAX_LENGTH_DECREASED@note");
}
