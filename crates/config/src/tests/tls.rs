//! Which TLS settings apply to a listener, and how ineffective ones are reported.

use std::collections::BTreeMap;

use raftsman_net::{ClientAuth, PreviousProtocol};

use super::load;
use crate::tls_settings;

const SECURED: &str = "listeners=IN://h:1,OUT://h:2,OPEN://h:3,CONTROLLER://h:4\ninter.broker.listener.name=IN\n\
    listener.security.protocol.map=IN:SSL,OUT:SASL_SSL,OPEN:PLAINTEXT,CONTROLLER:SSL,ELSEWHERE:SSL\n";

/// The warnings, or the error.
fn said(file: &str) -> Result<String, String> {
    let (_, warnings) = load(file, &[], &[]).map_err(|error| error.to_string())?;
    Ok(warnings.iter().map(ToString::to_string).collect())
}

#[test]
fn a_listener_with_sasl_asks_for_certificates_only_by_its_own_setting() {
    let client_auth = |more: &str| {
        let config = load(&format!("{SECURED}ssl.client.auth=required\n{more}"), &[], &[]).unwrap().0;
        let of =
            |name| tls_settings(&config.settings, &config.listeners, name, &BTreeMap::new()).unwrap().client_auth();
        ["IN", "OUT", "CONTROLLER"].map(of)
    };
    assert_eq!(client_auth(""), [ClientAuth::Required, ClientAuth::None, ClientAuth::Required]);
    let own = "listener.name.out.ssl.client.auth=requested\nlistener.name.in.ssl.client.auth=none";
    assert_eq!(client_auth(own), [ClientAuth::None, ClientAuth::Requested, ClientAuth::Required]);
    assert!(said(&format!("{SECURED}ssl.client.auth=required")).unwrap().contains("does not apply to listener OUT"));
}

#[test]
fn an_ineffective_tls_setting_fails_at_startup() {
    for (file, line) in [
        ("", "ssl.client.auth=required"),
        (SECURED, "listener.name.open.ssl.client.auth=required"),
        (SECURED, "listener.name.typo.ssl.client.auth=required"),
        (SECURED, "listener.name.IN.ssl.client.auth=required"),
        (SECURED, "listener.name.health.ssl.client.auth=required"),
        (SECURED, "listener.name.open.ssl.keystore.location=/k"),
        ("", "listener.name.controller.ssl.keystore.location=/k"),
    ] {
        let error = said(&format!("{file}{line}")).unwrap_err();
        assert!(error.contains(line.split_once('=').unwrap().0) && error.contains("cannot protect"), "{error}");
    }
}

#[test]
fn other_settings_of_tls_work_or_are_warned_of() {
    let plaintext = "listeners=PLAINTEXT://h:1\nssl.keystore.location=/k\nssl.client.auth=none";
    assert!(said(plaintext).unwrap().contains("nothing is encrypted"));
    assert!(said(&format!("{SECURED}listener.name.open.ssl.protocol=TLSv1.2")).unwrap().contains("no effect"));
    for line in [
        "listener.name.elsewhere.ssl.client.auth=required",
        "listener.name.controller.ssl.keystore.location=/k",
        "listener.name.health.ssl.keystore.location=/k\nlistener.name.health.ssl.client.auth=required",
        "listener.name.controller.fixed.principal=User:a",
    ] {
        assert_eq!(said(&format!("{SECURED}{line}")).as_deref(), Ok(""), "{line}");
    }
}

#[test]
fn a_previous_protocol_is_weaker_and_is_warned_of() {
    let file = |previous: &str| format!("{SECURED}previous.security.protocol.map={previous}");
    let (config, warnings) = load(&file("in:plaintext,OUT:SASL_PLAINTEXT,OPEN:PLAINTEXT"), &[], &[]).unwrap();
    let previous = ["IN", "OUT", "OPEN", "CONTROLLER"].map(|name| config.listeners.protocols.previous(name));
    assert_eq!(previous, [Some(PreviousProtocol::Plaintext), Some(PreviousProtocol::SaslPlaintext), None, None]);
    assert!(warnings.iter().any(|warning| warning.to_string().contains("still accepted on IN, OUT")), "{warnings:?}");
    for wrong in ["IN:SASL_PLAINTEXT", "OPEN:SSL", "TYPO:PLAINTEXT", "IN"] {
        assert!(said(&file(wrong)).is_err(), "{wrong}");
    }
}
