//! Every client on every kind of listener with every mechanism that it has. In each case it writes
//! a record and reads it in a group, or is rejected.
//!
//! [`node`] has the listeners and the cases, and [`clients`] runs them. The directories have the
//! programs for clients in other languages.

mod case;
mod clients;
mod node;

use raftsman_testkit::{Need, require};

use case::{Case, Expected};
use node::MatrixNode;
pub use node::create_delegation_token;

/// Words with which a client reports each kind of rejection. None of them is about a timeout.
struct Rejections {
    auth: &'static str,
    expired_certificate: &'static str,
    foreign_certificate: &'static str,
    right: &'static str,
}

/// Runs the cases that a client can express. `run` returns `ok` or an error's text for each.
fn check(is_possible: fn(&Case) -> bool, run: impl Fn(&[Case]) -> Vec<String>, rejections: &Rejections) {
    let node = MatrixNode::start();
    let cases: Vec<Case> = node.cases().into_iter().filter(is_possible).collect();
    let outcomes = run(&cases);
    assert_eq!(outcomes.len(), cases.len(), "{outcomes:#?}");
    let is_wrong = |(case, outcome): &(&Case, &String)| match case.expected {
        Expected::Success => *outcome != "ok",
        Expected::AuthenticationRejected => !outcome.contains(rejections.auth),
        Expected::CertificateExpired => !outcome.contains(rejections.expired_certificate),
        Expected::CertificateForeign => !outcome.contains(rejections.foreign_certificate),
        Expected::RightMissing => !outcome.contains(rejections.right),
    };
    let describe = |(case, outcome): (&Case, &String)| format!("{}: not {:?}, but {outcome}", case.name, case.expected);
    let wrong: Vec<String> = cases.iter().zip(&outcomes).filter(is_wrong).map(describe).collect();
    assert!(wrong.is_empty(), "{} of {} cases:\n{}", wrong.len(), cases.len(), wrong.join("\n"));
}

const LIBRDKAFKA: Rejections = Rejections {
    auth: "SASL authentication error",
    expired_certificate: "alert certificate expired",
    foreign_certificate: "alert certificate unknown",
    right: "Topic authorization failed",
};

#[test]
fn our_tools() {
    let rejections = Rejections {
        auth: "rejected the authentication",
        expired_certificate: "expired",
        foreign_certificate: "certificate",
        right: "TOPIC_AUTHORIZATION_FAILED",
    };
    check(|_| true, |cases| cases.iter().map(clients::our_tools).collect(), &rejections);
}

#[test]
#[ignore = "needs Java"]
fn java() {
    require(&[Need::Jdk]);
    let rejections = Rejections {
        auth: "SaslAuthenticationException",
        expired_certificate: "SslAuthenticationException",
        foreign_certificate: "SslAuthenticationException",
        right: "TopicAuthorizationException",
    };
    check(|_| true, clients::java, &rejections);
}

#[test]
#[ignore = "needs Python"]
fn librdkafka() {
    require(&[Need::Python]);
    check(|case| !case.is_delegation_token, |cases| clients::python("librdkafka", cases), &LIBRDKAFKA);
}

#[test]
#[ignore = "needs Python"]
fn kafka_python() {
    require(&[Need::Python]);
    let rejections = Rejections {
        auth: "SaslAuthenticationFailedError",
        expired_certificate: "CERTIFICATE_EXPIRED",
        foreign_certificate: "CERTIFICATE_UNKNOWN",
        right: "TopicAuthorizationFailedError",
    };
    check(|case| !case.is_delegation_token, |cases| clients::python("kafka-python", cases), &rejections);
}

#[test]
#[ignore = "long: compiles franz-go, and needs Go"]
fn franz_go() {
    require(&[Need::Go]);
    let rejections = Rejections {
        auth: "SASL_AUTHENTICATION_FAILED",
        expired_certificate: "tls: expired certificate",
        foreign_certificate: "tls: unknown certificate",
        right: "TOPIC_AUTHORIZATION_FAILED",
    };
    check(|_| true, clients::franz_go, &rejections);
}

/// Debian's kcat has a librdkafka before 2.6.1, whose SCRAM nonce Kafka 4 rejects the request.
#[test]
#[ignore = "needs kcat"]
fn kcat() {
    require(&[Need::Kcat]);
    let is_possible = |case: &Case| !case.is_delegation_token && case.bearer.is_none();
    check(is_possible, |cases| cases.iter().map(clients::kcat).collect(), &LIBRDKAFKA);
}
