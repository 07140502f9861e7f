use raftsman_tls::rustls::ServerConnection;
use raftsman_tls::{Side, explain};

use crate::rig::*;

const EC: &str = "keystore.location=@ec.pem";

#[test]
fn client_auth_decides_who_needs_a_certificate() {
    let (anonymous, known) = (client(&[TRUST_CA]), client(&[TRUST_CA, &keystore("rsa.pem")]));
    let foreign = client(&[TRUST_CA, &keystore("self-signed.pem")]);
    let dial = |auth, client| connect(&server(&[EC, TRUST_CA, auth]), client, "localhost");
    assert_eq!(dial("client.auth=none", &known), Ok(None));
    assert_eq!(dial("client.auth=requested", &anonymous), Ok(None));
    assert_eq!(dial("client.auth=requested", &known), Ok(Some("CN=rsa".into())));
    assert_fails(dial("client.auth=requested", &foreign), "Client: the server rejected our certificate");
    assert_fails(dial("client.auth=REQUIRED", &anonymous), "Server: the client presented no certificate");
    assert_fails(dial("client.auth=required", &anonymous), "Client: the server requires a certificate");
}

#[test]
fn a_listener_never_verifies_clients_against_the_cas_of_the_system() {
    for auth in ["client.auth=required", "client.auth=requested"] {
        assert_fails(raftsman_tls::ServerTls::new("", settings(&[EC, auth])), "set ssl.truststore.location");
    }
}

#[test]
fn mapping_rules_name_peers_and_reject_the_rest() {
    let server = server(&[EC, TRUST_CA, "client.auth=required", "principal.mapping.rules=RULE:^CN=(e.)$/$1/U"]);
    assert_eq!(server.own_principal().as_deref(), Some("EC"));
    assert_eq!(connect(&server, &client(&[TRUST_CA, EC]), "localhost"), Ok(Some("EC".into())));
    assert_fails(connect(&server, &client(&[TRUST_CA, &keystore("rsa.pem")]), "localhost"), "no rule applies");
}

#[test]
fn only_the_allowed_versions_and_suites_are_used() {
    let agreed = |ours, theirs| {
        let client = client(&[TRUST_CA, theirs]);
        let connection =
            shake_hands(server(&[EC, ours]).config(), client.config(), client.server_name("localhost").unwrap());
        connection.map(|connection| format!("{:?}", connection.negotiated_cipher_suite().unwrap()))
    };
    let chacha = "cipher.suites=TLS_CHACHA20_POLY1305_SHA256";
    assert_eq!(agreed(chacha, "").unwrap(), "TLS13_CHACHA20_POLY1305_SHA256");
    let old = "cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA, TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
    assert_eq!(agreed("", old).unwrap(), "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256");
    assert!(agreed("enabled.protocols=TLSv1.2,TLSv1.1,TLSv1", "").unwrap().starts_with("TLS_ECDHE"));
    assert_fails(agreed(chacha, "cipher.suites=TLS_AES_128_GCM_SHA256"), "Server: the two sides have no cipher suite");
    assert_fails(
        agreed("enabled.protocols=TLSv1.3", "enabled.protocols=TLSv1.2"),
        "Server: the two sides have no version",
    );
}

#[test]
fn a_setting_that_would_have_no_effect_is_rejected() {
    for (line, part) in [
        ("provider=BCJSSE", "ssl.provider=BCJSSE is not supported"),
        ("engine.factory.class=com.example.Engines", "ssl.engine.factory.class"),
        ("security.providers=com.example.Fips", "Java classes are not run"),
        ("trustmanager.algorithm=SPIFFE", "ssl.trustmanager.algorithm"),
        ("keystore.type=PKCS11", "use JKS or PKCS12 or PEM"),
        ("client.auth=true", "use required or requested or none"),
        ("endpoint.identification.algorithm=none", "ssl.endpoint.identification.algorithm"),
        ("enabled.protocols=TLSv1.1", "only outdated versions"),
        ("enabled.protocols=TLS1.3", "TLS1.3 is unknown"),
        ("cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA", "add one of TLS_AES_256_GCM_SHA384"),
        ("principal.mapping.rules=RULE:a", "ssl.principal.mapping.rules: invalid rule"),
        ("truststore.password=store-secret", "set ssl.truststore.location"),
        ("keystore.key=key-secret", "set both"),
        ("keystore.location=-----BEGIN key-secret", "takes the name of a file"),
    ] {
        assert_fails(try_settings(&[line]), part);
    }
    assert_fails(try_settings(&[TRUST_CA, "truststore.certificates=x"]), "keep one");
}

#[test]
fn plaintext_on_a_tls_port_is_named() {
    let mut connection = ServerConnection::new(server(&[EC]).config()).unwrap();
    let api_versions = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff];
    connection.read_tls(&mut api_versions.as_slice()).unwrap();
    assert_fails(connection.process_new_packets().map_err(|error| explain(&error, Side::Server)), "sent plaintext");
}

#[test]
fn the_jvm_truststore_applies_unless_a_setting_names_one() {
    let jvm = ["-Djavax.net.ssl.trustStore=@trust-keytool.p12", "-Djavax.net.ssl.trustStorePassword=store-secret"];
    let dial = |more, own| {
        let server = server(&[EC, "client.auth=required", jvm[0], jvm[1], more]);
        connect(&server, &client(&[jvm[0], jvm[1], &keystore(own)]), "localhost")
    };
    assert_eq!(dial("", "rsa.pem"), Ok(Some("CN=rsa".into())));
    assert_fails(dial("", "self-signed.pem"), "not trusted");
    assert_fails(dial("truststore.location=@self-signed.pem", "rsa.pem"), "not a trusted CA");
    assert_fails(raftsman_tls::ClientTls::new("", settings(&jvm[..1])), "set -Djavax.net.ssl.trustStorePassword");
}

#[test]
fn jvm_options_fail_only_where_certificates_are_verified() {
    for (option, truststore, part) in [
        ("-Dcom.sun.net.ssl.checkRevocation=true", TRUST_CA, "revoked certificates"),
        ("-Djavax.net.ssl.trustStore=@gone", "", "no such file"),
    ] {
        assert_eq!(connect(&server(&[EC, option]), &client(&[TRUST_CA]), "localhost"), Ok(None));
        let verifying = settings(&[EC, option, truststore, "client.auth=requested"]);
        assert_fails(raftsman_tls::ServerTls::new("", verifying), part);
    }
    let revocation = settings(&["-Dcom.sun.net.ssl.checkRevocation=true"]);
    assert_fails(raftsman_tls::ClientTls::new("", revocation), "revoked certificates");
}

#[test]
fn a_client_trusts_the_system_if_the_jvm_truststore_is_missing() {
    let outcome = |lines: &[&str]| {
        let client = raftsman_tls::ClientTls::new("", settings(lines)).map_err(|error| error.to_string())?;
        Ok::<_, String>(connect(&server(&[EC]), &client, "localhost").is_ok())
    };
    assert_eq!(outcome(&["-Djavax.net.ssl.trustStore=@gone"]), outcome(&[]));
    assert_ne!(outcome(&[]), Ok(true));
    assert_fails(raftsman_tls::ClientTls::new("", settings(&["truststore.location=@gone"])), "no such file");
}

#[test]
fn a_dry_run_finds_a_handshake_that_fails() {
    let with = |line| settings(&[EC, TRUST_CA, "client.auth=required", line]);
    assert_eq!(with("").between_nodes().check_handshake("localhost", true), Ok(()));
    for (line, part) in [
        ("keystore.location=@sha1.pem", "SHA-1"),
        ("keystore.location=@server-only.pem", "clientAuth"),
        ("keystore.location=@cn-and-san.pem", "lacks the host localhost"),
        ("truststore.location=@self-signed.pem", "not a trusted CA"),
        ("principal.mapping.rules=RULE:^CN=a$/a/", "no rule applies"),
    ] {
        assert_fails(with(line).between_nodes().check_handshake("localhost", true), part);
        assert_eq!(with(line).check_handshake("localhost", true), Ok(()), "clients have other stores: {line}");
    }
    assert_fails(
        with("cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256").check_handshake("", true),
        "no cipher suite",
    );
}

#[test]
fn a_dry_run_names_what_java_would_accept() {
    let with = |line| {
        settings(&[EC, TRUST_CA, "client.auth=required", line]).differences_from_java(Side::Server).unwrap().concat()
    };
    assert_eq!(with(""), "");
    for (line, part) in [
        (
            "cipher.suites=TLS_AES_128_GCM_SHA256,TLS_RSA_WITH_AES_128_CBC_SHA",
            "need TLS_RSA_WITH_AES_128_CBC_SHA cannot",
        ),
        ("truststore.location=", "cacerts"),
        ("truststore.location=@p521.pem", "P-521"),
        ("truststore.location=@rsa1024.pem", "1024 bits"),
        ("truststore.location=@expired-version1.pem", "has expired"),
        ("keystore.location=@sha1.pem", "SHA-1"),
    ] {
        assert!(with(line).contains(part), "{line}: {}", with(line));
    }
}

#[test]
fn a_dry_run_finds_peers_that_may_be_locked_out() {
    let with = |line| settings(&[EC, TRUST_CA, "client.auth=required", line]);
    let suspected = |line| with(line).suspected_differences().unwrap().concat();
    assert_eq!(suspected(""), "");
    assert!(suspected("truststore.location=@constrained.crt").contains("name constraints"));
    assert!(suspected("keystore.location=@cn-inside.pem").contains("email address"));
    assert_eq!(with("").check_client_auth(true), Ok(()));
    assert_fails(with("keystore.location=@server-only.pem").check_client_auth(true), "clientAuth");
    assert_eq!(with("keystore.location=@rsa.pem").locks_out(&with("")), None);
    let other_ca = settings(&[&keystore("policies.pem"), "truststore.location=@self-signed.pem"]);
    assert!(other_ca.locks_out(&with("")).unwrap().to_string().contains("not a trusted CA"));
}
