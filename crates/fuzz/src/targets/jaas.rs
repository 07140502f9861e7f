//! JAAS settings and files, and the JVM options that name such a file.

use raftsman_config::Settings;
use raftsman_settings::syntax::jaas::{parse, parse_file};

use crate::memory::bounded;

pub(super) fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let environment = [("KAFKA_OPTS".to_owned(), text.to_string())];
    assert!(Settings::gather(None, &[], environment.into_iter()).is_ok(), "any text is a list of options");
    // Each module has a map of its own, which is large beside its shortest text.
    let allowance = (64 << 10) + 128 * text.len();
    bounded(text.len(), allowance, || drop(parse_file(&text)));
    if let Ok(modules) = bounded(text.len(), allowance, || parse(&text)) {
        assert!(modules.iter().all(|module| !module.class.contains('.')), "a class has no package");
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let module = r#"a.b.PlainLoginModule required /* who */ username="a\"\101\n" password='b' user_c=d//e;"#;
    vec![
        module.into(),
        br#""-Xmx1g -Da='b c' -Dd==e @f""#.to_vec(),
        format!("// users\nKafkaServer {{ {module} X optional; }};\nKafkaClient {{ }};").into(),
    ]
}
