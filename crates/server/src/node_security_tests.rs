use raftsman_config::{ConfigError, ServerConfig, Warning};

use crate::node_security::NodeSecurity;

const STANDARD: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

fn load(text: &str, env: &[(&str, &str)]) -> Result<(ServerConfig, Vec<Warning>), ConfigError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    ServerConfig::load(Some(file.path()), &[], env.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())))
}

#[test]
fn an_authorizer_works_or_startup_fails_with_the_remedy() {
    for (file, remedy) in [
        ("authorizer.class.name=com.example.Ranger".to_owned(), "StandardAuthorizer"),
        ("super.users=User:admin\nallow.everyone.if.no.acl.found=false".to_owned(), "StandardAuthorizer"),
        ("authorizer.log.only=true".to_owned(), "StandardAuthorizer"),
        (format!("listener.name.plaintext.{STANDARD}"), "set authorizer.class.name instead"),
        (STANDARD.to_owned(), "add User:ANONYMOUS to super.users"),
        (format!("{STANDARD}\nsuper.users=admin"), "as in User:admin"),
    ] {
        let started = load(&file, &[]).and_then(|(config, _)| NodeSecurity::load(&config).map(drop));
        let error = started.unwrap_err().to_string();
        assert!(error.contains(remedy), "{file}: {error}");
    }
    let error = load("", &[("KAFKA_CFG_AUTHORIZER_CLASS_NAME", "A")]).unwrap_err().to_string();
    assert!(error.contains("KAFKA_CFG_AUTHORIZER_CLASS_NAME"), "{error}");
}

#[test]
fn super_users_are_separated_by_semicolons_and_anonymous_is_never_a_nodes_own_user() {
    let file = format!("{STANDARD}\nsuper.users= User:CN=a,O=b ;User:ANONYMOUS;User:x,User:y;");
    let (config, warnings) = load(&file, &[]).unwrap();
    let authorizer = NodeSecurity::load(&config).unwrap().authorizer;
    let settings = authorizer.settings().unwrap();
    assert_eq!(settings.super_users, ["ANONYMOUS".into(), "CN=a,O=b".into()].into());
    assert!(settings.own_users.is_empty() && authorizer.is_enforcing());
    assert!(warnings.iter().any(|warning| warning.to_string().contains("User:x,User:y")), "{warnings:?}");
}

#[test]
fn nodes_without_an_authentication_start_if_everybody_may_use_what_has_no_acl() {
    let (config, _) = load(&format!("{STANDARD}\nallow.everyone.if.no.acl.found=true"), &[]).unwrap();
    let authorizer = NodeSecurity::load(&config).unwrap().authorizer;
    let settings = authorizer.settings().unwrap();
    assert!(settings.has_anonymous_nodes && settings.own_users.is_empty() && authorizer.is_enforcing());
}

#[test]
fn an_authorizer_that_only_logs_is_warned_of() {
    let file = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nauthorizer.log.only=true";
    let (config, warnings) = load(file, &[]).unwrap();
    let authorizer = NodeSecurity::load(&config).unwrap().authorizer;
    assert!(authorizer.is_configured() && !authorizer.is_enforcing());
    assert!(warnings.iter().any(|warning| warning.to_string().contains("ACLs are not enforced")), "{warnings:?}");
}
