//! Security settings either work or fail at startup, and no message shows a secret.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use super::load;
use crate::listeners::sasl_settings;
use crate::{NodeTraffic, auth, resolve_placeholders};

const PROVIDERS: &str = "config.providers=env, file,dir,vault\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
    config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
    config.providers.vault.class=com.example.Vault\n";
const SASL: &str = "listeners=OUT://h:1,CONTROLLER://h:2\nsasl.enabled.mechanisms=PLAIN\n\
    sasl.mechanism.inter.broker.protocol=PLAIN\nlistener.security.protocol.map=OUT:SASL_PLAINTEXT\n";

/// The password of user `ann` on listener OUT, or the startup error.
fn password(file: &str, env: &[(&str, &str)]) -> Result<String, String> {
    let (config, warnings) = load(&format!("{SASL}{file}"), &[], env).map_err(|error| error.to_string())?;
    assert_eq!(warnings, []);
    Ok(sasl_settings(&config.settings, "OUT", None).map_err(|error| error.to_string())?.users["ann"].clone())
}

#[test]
fn a_placeholder_is_resolved_or_fails_at_startup() {
    let root = tempfile::tempdir().unwrap();
    let at = root.path().display();
    fs::create_dir(root.path().join("open")).unwrap();
    fs::write(root.path().join("all"), "ann=old\nann = secret\n").unwrap();
    fs::write(root.path().join("open/ann"), "secret\r\n").unwrap();
    std::os::unix::fs::symlink("../all", root.path().join("open/link")).unwrap();
    let resolved = |placeholder: &str, more: &str| {
        let users = format!("PlainLoginModule required user_ann=\"<{placeholder}>\" user_bob=\"secret\";");
        password(&format!("{PROVIDERS}listener.name.out.plain.sasl.jaas.config={users}\n{more}"), &[("ANN", "secret")])
    };
    let pattern = |pattern| format!("config.providers.env.param.allowlist.pattern={pattern}");
    let paths = |provider| format!("config.providers.{provider}.param.allowed.paths={at}/open");
    for (placeholder, more) in [
        ("${env:ANN}".to_owned(), pattern("A.*")),
        (format!("${{file:{at}/all:ann}}"), String::new()),
        (format!("${{dir:{at}/open:ann}}"), paths("dir")),
    ] {
        assert_eq!(resolved(&placeholder, &more).as_deref(), Ok("<secret>"), "{placeholder}");
    }
    for (placeholder, more, why) in [
        ("${env:BOB}".to_owned(), String::new(), "BOB is not set"),
        ("${env:ANN}".to_owned(), "config.providers=".to_owned(), "add env to config.providers"),
        ("${secret:x}".to_owned(), String::new(), "has no provider"),
        ("${vault:a:b}".to_owned(), String::new(), "com.example.Vault"),
        ("${env:ANN}".to_owned(), pattern("AN"), "does not allow"),
        (format!("${{file:{at}/all:bob}}"), String::new(), "has no key bob"),
        (format!("${{file:{at}/open/../all:ann}}"), paths("file"), "does not allow"),
        (format!("${{file:{at}/open/link:ann}}"), paths("file"), "does not allow"),
        (format!("${{dir:{at}/open:../all}}"), String::new(), "directly in"),
        (format!("${{dir:{at}/open:bob}}"), String::new(), "cannot read"),
        ("x".to_owned(), "num.partitions=${env:ANN}".to_owned(), "num.partitions=${env:ANN}"),
        ("x".to_owned(), "ssl.key.password=${env:BOB}".to_owned(), "ssl.key.password"),
    ] {
        let error = resolved(&placeholder, &more).unwrap_err();
        assert!(error.contains(why) && !error.contains("secret"), "{placeholder}: {error}");
    }
    let template = password("sasl.jaas.config=PlainLoginModule required user_ann=\"${ANN}\";", &[]);
    assert!(template.unwrap_err().contains("user_ann is a placeholder"));
}

#[test]
fn a_secret_loses_its_line_end_and_one_that_breaks_the_syntax_is_explained() {
    let file = format!("{PROVIDERS}sasl.jaas.config=PlainLoginModule required user_ann=\"${{env:ANN}}\";");
    assert_eq!(password(&file, &[("ANN", "secret\r\n")]).as_deref(), Ok("secret"));
    let error = password(&file, &[("ANN", "secret\nsecret")]).unwrap_err();
    let why = "cannot be read after its placeholders were replaced: unterminated quoted string";
    assert!(error.ends_with(why) && !error.contains("secret"), "{error}");
}

#[test]
fn placeholders_work_in_any_setting_of_a_node_or_a_client() {
    let file = format!("{PROVIDERS}num.partitions=${{env:N}}${{env:N}}\nssl.provider=${{env:N}}");
    let described = load(&file, &[], &[("N", "4")]).unwrap().0.settings.given();
    assert_eq!([&described["num.partitions"], &described["ssl.provider"]], ["44", "${env:N}"]);
    let pairs = PROVIDERS.lines().filter_map(|line| line.split_once('=')).chain([("client.id", "${env:PATH}")]);
    let mut client: BTreeMap<_, _> = pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
    resolve_placeholders(&mut client).unwrap();
    assert_eq!(Ok(&client["client.id"]), std::env::var("PATH").as_ref());
}

#[test]
fn users_come_from_a_jaas_file_unless_the_listener_has_its_own() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = format!("\"-Xmx1g -Dpw=given -Djava.security.auth.login.config={}\"", file.path().display());
    let env = [("KAFKA_OPTS", options.as_str())];
    let module = |password: &str| format!("PlainLoginModule required username=a password=b user_ann=\"{password}\";");
    let of_file = |text: &str, settings: &str| {
        fs::write(file.path(), text).unwrap();
        password(settings, &env)
    };
    let general = format!("KafkaServer {{ ScramLoginModule required; {} {} }};", module("first"), module("second"));
    assert_eq!(of_file(&general, "").unwrap(), "first");
    let own = auth(&load(SASL, &[], &env).unwrap().0.settings, "OUT", NodeTraffic::InterBroker).unwrap();
    assert_eq!(own.user_name().as_deref(), Some("a"));
    assert_eq!(of_file(&format!("{general} out.KafkaServer {{ {} }};", module("${pw}")), "").unwrap(), "given");
    let own = format!("listener.name.out.plain.sasl.jaas.config={}", module("own"));
    assert_eq!(of_file(&general, &own).unwrap(), "own");
    for (text, why) in [
        (format!("KafkaServer {{ {} }};", module("x${env:secret}")), "placeholder"),
        (format!("KafkaClient {{ {} }};", module("secret")), "section KafkaServer"),
        (module("secret"), "a section begins"),
    ] {
        let error = of_file(&text, "").unwrap_err();
        assert!(error.contains(why) && !error.contains("secret"), "{error}");
    }
    file.close().unwrap();
    assert!(password("", &env).unwrap_err().contains("cannot read the JAAS file"));
}

#[test]
fn settings_that_promise_protection_fail_at_startup() {
    for line in [
        "allow.everyone.if.no.acl.found=false",
        "ssl.client.auth=required",
        "ssl.keystore.location=/k",
        "create.topic.policy.class.name=com.example.Policy",
        "listener.name.plaintext.principal.builder.class=com.example.Strict",
        "listener.name.plaintext.plain.sasl.server.callback.handler.class=com.example.Ldap",
    ] {
        let error = load(line, &[], &[]).unwrap_err().to_string();
        assert!(error.contains(line.split_once('=').unwrap().0) && error.contains("remove"), "{error}");
    }
    let error = load("create.topic.policy.class.name=Policy", &[], &[]).unwrap_err().to_string();
    assert!(error.contains("topic.min.replication.factor and topic.max.partitions"), "{error}");
    for line in ["topic.min.replication.factor=two", "topic.max.partitions=0"] {
        assert!(load(line, &[], &[]).is_err(), "{line}");
    }
    load("authorizer.class.name=\nssl.client.auth=none\nallow.everyone.if.no.acl.found=true", &[], &[]).unwrap();
}

#[test]
fn settings_of_a_listener_work_or_are_warned_of() {
    let users = "sasl.jaas.config=PlainLoginModule required user_a=b;";
    let file = format!("{SASL}{users}\nlistener.name.out.plain.connections.max.reauth.ms=7");
    let (config, warnings) = load(&file, &[], &[]).unwrap();
    let lifetime = sasl_settings(&config.settings, "OUT", None).unwrap().mechanisms[0].1;
    assert_eq!((lifetime, warnings), (Some(Duration::from_millis(7)), Vec::new()));
    let plaintext = format!("listeners=PLAINTEXT://h:1\n{users}");
    for (line, why) in
        [("listener.name.plaintext.host.max.connections=3", "no such listener"), (&plaintext, "no listener uses SASL")]
    {
        let (_, warnings) = load(line, &[], &[]).unwrap();
        assert!(warnings.iter().any(|warning| warning.to_string().contains(why)), "{warnings:?}");
    }
}

#[test]
fn users_with_only_the_default_listener_fail_at_startup() {
    let module = "PlainLoginModule required user_a=b;";
    let error = load(&format!("sasl.jaas.config={module}"), &[], &[]).unwrap_err().to_string();
    assert!(error.contains("no listener uses SASL"), "{error}");
    let file = tempfile::NamedTempFile::new().unwrap();
    let options = format!("-Djava.security.auth.login.config={}", file.path().display());
    for (section, starts) in [("KafkaServer", false), ("Client", true)] {
        fs::write(file.path(), format!("{section} {{ {module} }};")).unwrap();
        assert_eq!(load("", &[], &[("KAFKA_OPTS", &options)]).is_ok(), starts, "{section}");
    }
}

#[test]
fn jvm_options_come_from_all_variables_of_kafkas_scripts() {
    let env = [
        ("KAFKA_HEAP_OPTS", "-Xmx1g -Da=1 -Db=1 @more"),
        ("KAFKA_JMX_OPTS", "-Dc='x y' -Dd"),
        ("KAFKA_OPTS", "\"-Db==2\""),
    ];
    let settings = load("", &[], &env).unwrap().0.settings;
    let options = settings.java_options();
    assert_eq!(["-Da", "-Db", "-Dc", "-Dd"].map(|name| options.get(name).unwrap()), ["1", "=2", "x y", ""]);
    assert_eq!(Vec::from_iter(options.ignored_restrictions()), ["@more"]);
}
