use raftsman_sasl::Trust;
use raftsman_settings::{BrokerConfigScope, DynamicBrokerConfig};

use super::*;

const PLAIN: &str = "plain.sasl.jaas.config=PlainLoginModule required user_a=secret;\n";
const OAUTH: &str = "sasl.enabled.mechanisms=OAUTHBEARER\n";
const KEYS: &str = "listener.name.out.sasl.oauthbearer.jwks.endpoint.url=file:/no/such/keys.json\n";
const ISSUER: &str = "listener.name.out.oauthbearer.sasl.oauthbearer.expected.issuer=i\n";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience=a, b\n";

fn pairs(lines: &[&str]) -> Vec<(String, String)> {
    let text = lines.concat();
    text.lines().filter_map(|line| line.split_once('=')).map(|(key, value)| (key.into(), value.into())).collect()
}

fn settings(lines: &[&str]) -> Result<Settings, String> {
    Ok(Settings::gather(None, &pairs(lines), std::iter::empty()).map_err(|error| error.to_string())?.0)
}

fn listener(lines: &[&str]) -> Result<SaslSettings, String> {
    sasl_settings(&settings(lines)?, "OUT", None).map_err(|error| error.to_string())
}

fn client(lines: &[&str]) -> Result<SaslCredentials, String> {
    let properties: BTreeMap<String, String> = pairs(lines).into_iter().collect();
    client_credentials(|key| properties.get(key).cloned(), &raftsman_net::Redaction::default())
}

#[track_caller]
fn assert_rejected<T: std::fmt::Debug>(result: Result<T, String>, why: &str) {
    let error = result.unwrap_err();
    assert!(error.contains(why) && !error.contains("hunter2"), "{error}");
}

#[test]
fn a_mistake_is_reported_without_the_passwords() {
    for key in ["sasl.jaas.config", "plain.sasl.jaas.config", "listener.name.out.plain.sasl.jaas.config"] {
        for options in ["user_a=\"hunter2", "user_a=x; hunter2 required;"] {
            let lines = ["sasl.enabled.mechanisms=PLAIN\n", key, "=PlainLoginModule required ", options];
            assert_rejected(listener(&lines), key);
        }
    }
}

#[test]
fn each_mechanism_has_its_own_settings_and_kerberos_is_left_out() {
    let enabled = "sasl.enabled.mechanisms=GSSAPI,scram-sha-512,PLAIN,PLAIN\n";
    let lifetime = "listener.name.out.scram-sha-512.connections.max.reauth.ms=7\n";
    let sasl = listener(&[enabled, PLAIN, lifetime]).unwrap();
    let found: Vec<_> = sasl.mechanisms.iter().map(|(mechanism, lifetime)| (mechanism.name(), *lifetime)).collect();
    assert_eq!(found, [("SCRAM-SHA-512", Some(Duration::from_millis(7))), ("PLAIN", None)]);
    assert_eq!(sasl.max_receive_bytes, 32 << 10);
    assert_rejected(listener(&[]), "Kerberos");
    assert_rejected(client(&[]), "Kerberos");
}

#[test]
fn a_node_has_a_mechanism_for_each_kind_of_traffic() {
    let settings = settings(&[
        "sasl.mechanism.controller.protocol=SCRAM-SHA-256\nsasl.enabled.mechanisms=SCRAM-SHA-512\n",
        "listener.name.out.scram-sha-256.sasl.jaas.config=ScramLoginModule required username=node password=hunter2;",
    ]);
    let settings = settings.unwrap();
    let own = auth(&settings, "OUT", NodeTraffic::Controller).unwrap();
    assert_eq!((own.mechanism().name(), own.user_name().as_deref()), ("SCRAM-SHA-256", Some("node")));
    assert!(!format!("{own:?}").contains("hunter2"));
    assert_rejected(auth(&settings, "OUT", NodeTraffic::InterBroker).map_err(|error| error.to_string()), "Kerberos");
    let server = sasl_server(&settings, "OUT", Some(&own));
    assert_rejected(server.map_err(|error| error.to_string()), "add it to sasl.enabled.mechanisms");
}

/// CVE-2023-25194, CVE-2025-27818.
#[test]
fn custom_modules_and_classes_fail_at_startup() {
    for class in ["JndiLoginModule", "LdapLoginModule", "OurLoginModule"] {
        let jaas = format!("sasl.jaas.config=com.sun.security.auth.module.{class} required password=hunter2;\n");
        for mechanism in Mechanism::ALL {
            assert_rejected(listener(&[&jaas, "sasl.enabled.mechanisms=", mechanism.name()]), class);
            assert_rejected(client(&[&jaas, "sasl.mechanism=", mechanism.name()]), class);
        }
    }
    for mechanism in ["scram-sha-256", "oauthbearer"] {
        let line = format!("listener.name.out.{mechanism}.sasl.server.callback.handler.class=com.example.Check");
        assert_rejected(settings(&[&line]), "Java classes are not run");
    }
    assert_rejected(listener(&[OAUTH, KEYS, "sasl.oauthbearer.jwt.validator.class=a.DefaultJwtValidator"]), "not run");
    assert_rejected(client(&["sasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=a.Token"]), "a.Token");
}

/// CVE-2026-33557.
#[test]
fn oauth_needs_keys_an_issuer_and_an_audience_unless_they_are_waived() {
    assert_rejected(listener(&[OAUTH, ISSUER, AUDIENCE]), "jwks.endpoint.url");
    assert_rejected(listener(&[OAUTH, KEYS, AUDIENCE]), "allow.unverified.issuer");
    assert_rejected(listener(&[OAUTH, KEYS, ISSUER]), "allow.unverified.audience");
    let trust = |lines: &[&str]| listener(lines).unwrap().token_rules.unwrap().trust;
    let signed = Trust::Signed { issuer: Some("i".into()), audiences: vec!["a".into(), "b".into()] };
    assert_eq!(trust(&[OAUTH, KEYS, ISSUER, AUDIENCE]), signed);
    let waivers = "sasl.oauthbearer.allow.unverified.issuer=true\nsasl.oauthbearer.allow.unverified.audience=true";
    assert_eq!(trust(&[OAUTH, KEYS, waivers]), Trust::Signed { issuer: None, audiences: Vec::new() });
    let unsecured = "listener.name.out.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.\
                     oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";
    assert!(matches!(trust(&[OAUTH, unsecured]), Trust::Unsecured { .. }));
    let server = sasl_server(&settings(&[OAUTH, KEYS, ISSUER, AUDIENCE]).unwrap(), "OUT", None);
    assert_rejected(server.map_err(|error| error.to_string()), "/no/such/keys.json");
}

#[test]
fn beside_plain_only_unreachable_keys_that_nodes_do_not_need_are_tolerated() {
    let enabled = "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER,SCRAM-SHA-256\n";
    let scram = "listener.name.out.scram-sha-256.sasl.jaas.config=ScramLoginModule required password=\"hunter2\n";
    assert_rejected(listener(&[enabled, PLAIN, KEYS, ISSUER]), "expected.audience");
    assert_rejected(listener(&[enabled, PLAIN, scram, KEYS, ISSUER, AUDIENCE]), "sasl.jaas.config");
    let no_keys = settings(&[enabled, PLAIN, KEYS, ISSUER, AUDIENCE]).unwrap();
    assert_eq!(sasl_server(&no_keys, "OUT", None).unwrap().mechanisms().count(), 3);

    let own = "sasl.jaas.config=OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=node;";
    let own = client(&["sasl.mechanism=OAUTHBEARER\n", own]).unwrap();
    for (settings, why) in [(no_keys, "/no/such/keys.json"), (settings(&[enabled, PLAIN]).unwrap(), "endpoint.url")] {
        assert_rejected(sasl_server(&settings, "OUT", Some(&own)).map_err(|error| error.to_string()), why);
    }
}

/// CVE-2025-27817, CVE-2025-27819.
#[test]
fn urls_and_modules_cannot_be_set_by_request() {
    let keys = [
        "sasl.jaas.config",
        "sasl.oauthbearer.jwks.endpoint.url",
        "sasl.oauthbearer.token.endpoint.url",
        "sasl.login.callback.handler.class",
    ];
    for prefix in ["", "listener.name.out.", "listener.name.out.oauthbearer."] {
        for name in keys.map(|key| format!("{prefix}{key}")) {
            assert!(DynamicBrokerConfig::validate(&name, "file:keys", BrokerConfigScope::Broker).is_err(), "{name}");
        }
    }
}

#[test]
fn a_client_names_what_its_authentication_lacks() {
    let (scram, oauth) = ("sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=", "sasl.mechanism=OAUTHBEARER\n");
    assert_rejected(client(&[scram, "PlainLoginModule required username=a password=hunter2;"]), "ScramLoginModule");
    assert_rejected(client(&[scram, "ScramLoginModule required password=hunter2;"]), "no username");
    let token = client(&[scram, "ScramLoginModule required username=id password=hunter2 tokenauth=\"true\";"]);
    assert_eq!(token.unwrap().user_name(), None);
    assert_rejected(client(&[oauth]), "token.endpoint.url");
    let url = |url: &str| format!("sasl.oauthbearer.token.endpoint.url={url}\n");
    assert_rejected(client(&[oauth, &url("http://127.0.0.1:1/token")]), "clientId");
    assert_rejected(client(&[oauth, &url("http://a:hunter2@127.0.0.1:1/")]), "must not contain");
    assert_rejected(client(&[oauth, &url("ldap://127.0.0.1:1/")]), "https://");
    let unsecured = "sasl.jaas.config=OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=ann;";
    assert_eq!(client(&[oauth, unsecured]).unwrap().user_name().as_deref(), Some("ann"));
}

#[test]
fn oauth_has_kafkas_size_limit_unless_one_is_set() {
    let limit = |line| listener(&[OAUTH, KEYS, ISSUER, AUDIENCE, line]).unwrap().max_receive_bytes;
    assert_eq!([limit(""), limit("sasl.server.max.receive.size=9000")], [512 << 10, 9000]);
}

#[test]
fn plain_needs_no_users_beside_another_mechanism() {
    let jaas = "sasl.jaas.config=ScramLoginModule required username=node password=hunter2;\n";
    let sasl = listener(&[jaas, "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512"]).unwrap();
    assert_eq!((sasl.mechanisms.len(), sasl.users.len()), (2, 0));
    assert_rejected(listener(&[jaas, "sasl.enabled.mechanisms=PLAIN"]), "has no users");
}

#[test]
fn credentials_come_from_any_module_or_are_generated_for_a_single_node() {
    for mechanism in ["PLAIN", "SCRAM-SHA-512"] {
        let own = |plain, scram, traffic| {
            let jaas =
                format!("sasl.jaas.config=PlainLoginModule required {plain}; ScramLoginModule required {scram};\n");
            let settings = settings(&[&jaas, "sasl.mechanism.inter.broker.protocol=", mechanism]).unwrap();
            auth(&settings, "OUT", traffic).map_err(|error| error.to_string())
        };
        let given = "username=node password=hunter2";
        for (plain, scram) in [(given, ""), ("", given)] {
            assert_eq!(own(plain, scram, NodeTraffic::SingleNode).unwrap().user_name().as_deref(), Some("node"));
        }
        assert!(is_generated(&own("", "", NodeTraffic::SingleNode).unwrap()));
        assert_rejected(own("", "", NodeTraffic::InterBroker), "no username");
        assert_rejected(own("username=node", "", NodeTraffic::SingleNode), "no password");
    }
}
