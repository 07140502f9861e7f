//! `ssl.principal.mapping.rules`, and a subject to apply them to.

use raftsman_tls::MappingRules;

use crate::input::{Input, piece};

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (text, subject) = (String::from_utf8_lossy(input.piece()), String::from_utf8_lossy(input.all()));
    match MappingRules::parse(&text).and_then(|rules| rules.apply(&subject)) {
        Ok(name) => assert!(!text.starts_with("DEFAULT") || name == subject, "the first rule that matches counts"),
        Err(error) => {
            assert!(!error.to_string().contains(char::is_control), "a subject cannot forge a line of the log")
        }
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let rules = [
        "DEFAULT, RULE:a/b/U",
        "RULE:^CN=(.*?),OU=(b)$/$1@$2/L, DEFAULT",
        r"RULE:(?!O)CN=(?<a>a)\/(.*)/${a}\/$23/",
        r"RULE:(?ix)\QCN=\E[\w-.&&[^\x62-d]]{1,2}+\057\p{IsLatin}.*/x/",
    ];
    rules.map(|rules| [&piece(rules.as_bytes())[..], "CN=a/ö,OU=b".as_bytes()].concat()).to_vec()
}
