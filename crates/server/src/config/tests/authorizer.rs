use super::load;

const STANDARD: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

#[test]
fn an_authorizer_works_or_the_start_ends_with_the_remedy() {
    for (file, remedy) in [
        ("authorizer.class.name=com.example.Ranger".to_owned(), "StandardAuthorizer"),
        ("super.users=User:admin".to_owned(), "StandardAuthorizer"),
        ("authorizer.log.only=true".to_owned(), "StandardAuthorizer"),
        (format!("listener.name.plaintext.{STANDARD}"), "set authorizer.class.name instead"),
        (format!("{STANDARD}\nallow.everyone.if.no.acl.found=true"), "add User:ANONYMOUS to super.users"),
        (format!("{STANDARD}\nsuper.users=admin"), "as in User:admin"),
    ] {
        let error = load(&file, &[], &[]).unwrap_err().to_string();
        assert!(error.contains(remedy), "{file}: {error}");
    }
    let error = load("", &[], &[("KAFKA_CFG_AUTHORIZER_CLASS_NAME", "A")]).unwrap_err().to_string();
    assert!(error.contains("KAFKA_CFG_AUTHORIZER_CLASS_NAME"), "{error}");
}

#[test]
fn super_users_are_separated_by_semicolons_and_anonymous_is_never_a_nodes_own_user() {
    let file = format!("{STANDARD}\nsuper.users= User:CN=a,O=b ;User:ANONYMOUS;User:x,User:y;");
    let (config, warnings) = load(&file, &[], &[]).unwrap();
    let settings = config.authorizer.settings().unwrap();
    assert_eq!(settings.super_users, ["ANONYMOUS".into(), "CN=a,O=b".into()].into());
    assert!(settings.own_users.is_empty() && config.authorizer.is_enforcing());
    for words in ["User:x,User:y", "may do everything"] {
        assert!(warnings.iter().any(|warning| warning.to_string().contains(words)), "{warnings:?}");
    }
}

#[test]
fn an_authorizer_that_only_logs_is_warned_of() {
    let file = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\nauthorizer.log.only=true";
    let (config, warnings) = load(file, &[], &[]).unwrap();
    assert!(config.authorizer.is_configured() && !config.authorizer.is_enforcing());
    assert!(warnings.iter().any(|warning| warning.to_string().contains("nothing is refused")), "{warnings:?}");
}
