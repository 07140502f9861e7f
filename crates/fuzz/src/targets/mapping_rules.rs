//! `ssl.principal.mapping.rules`, and a subject to apply them to.

use raftsman_tls::MappingRules;

use crate::input::{Input, piece};

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (text, subject) = (String::from_utf8_lossy(input.piece()), String::from_utf8_lossy(input.all()));
    let Ok(rules) = MappingRules::parse(&text) else { return };
    let with_default = MappingRules::parse(&format!("{text},DEFAULT")).expect("a rule can be added to a valid list");
    if let Ok(name) = rules.apply(&subject) {
        assert_eq!(with_default.apply(&subject), Ok(name), "the first rule that matches counts");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let rules = ["DEFAULT", "RULE:^CN=(.*?),OU=(.*)$/$1@$2/L, RULE:.*/x/U", r"RULE:(?!O)CN=(?<a>a)\/(.*)/${a}\/$23/"];
    rules.map(|rules| [&piece(rules.as_bytes())[..], "CN=a/ö,OU=b".as_bytes()].concat()).to_vec()
}
