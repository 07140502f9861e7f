//! Tables of containers, each with the steps that its plan must have.

mod directories;
mod memory;
mod settings;

use std::process::Command;

use super::container::{Mount, MountKind};
use super::plan::{Request, plan};
use super::step::Step;
use super::text::{from_bytes, to_bytes, to_os};
use memory::MemoryContainer;

/// What [`MemoryContainer::add`] takes, variables as `NAME=VALUE`, and `run WORDS` in place of `run server`.
type Facts<'a> = &'a [&'a str];

/// The plan as the shell gets it, without quotation marks.
fn plan_of(facts: Facts) -> String {
    let mut container = MemoryContainer::new();
    let mut words = "server";
    let mut variables = vec![("KAFKA_LOG_DIRS", "/var/lib/raftsman")];
    for fact in facts {
        match (fact.strip_prefix("run "), fact.split_once('=')) {
            (Some(rest), _) => words = rest,
            (None, Some((name, value))) if !name.contains(' ') => variables.push((name, value)),
            _ => container.add(fact),
        }
    }
    let words: Vec<String> = words.split(' ').map(str::to_owned).collect();
    let variables = variables.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let request = Request { script: "raftsman".to_owned(), command: words[0].clone(), words, variables };
    let unquoted = |step: &Step| shlex::split(&step.to_shell()).expect("a valid line").join(" ") + "\n";
    plan(&request, &container).iter().map(unquoted).collect()
}

/// The plan of each row must contain the expected texts, except those that begin with `!`.
#[track_caller]
fn check(table: &[(Facts, &[&str])]) {
    for (facts, expected) in table {
        let plan = plan_of(facts);
        for text in *expected {
            let holds = text.strip_prefix('!').map_or_else(|| plan.contains(text), |text| !plan.contains(text));
            assert!(holds, "expected {text:?} for {facts:?}:\n{plan}");
        }
    }
}

#[test]
fn a_value_reaches_the_shell_byte_for_byte() {
    let value = b"it's \"$(false)\" `false` \\ * \xc3\xa9 \xe9\xff\n\n";
    let export = Step::Export { name: "VALUE".to_owned(), value: from_bytes(value) }.to_shell();
    let output = Command::new("sh").arg("-c").arg(to_os(&format!("{export}printf %s \"$VALUE\""))).output().unwrap();
    assert_eq!(output.stdout, value);
    assert_eq!(to_bytes("é"), "é".as_bytes());
}

#[test]
fn mounts_are_classified() {
    let name = "0a".repeat(32);
    let anonymous = || MountKind::Anonymous(name.clone());
    for (line, expected) in [
        ("/ / rw", None),
        ("/volumes/data/_data /my\\040data rw,relatime", Some(("/my data", MountKind::Writable))),
        ("/home/me /data ro,relatime", Some(("/data", MountKind::ReadOnly))),
        (&format!("/volumes/{name}/_data /data rw"), Some(("/data", anonymous()))),
        (&format!("/engine/volumes/{name} /data rw"), Some(("/data", anonymous()))),
        (&format!("/containers/{name} /data rw"), Some(("/data", MountKind::Writable))),
    ] {
        let expected = expected.map(|(path, kind)| Mount { path: path.to_owned(), kind });
        assert_eq!(Mount::parse(&format!("36 35 98:0 {line} - ext4 /dev/vda rw")), expected, "{line}");
    }
}
