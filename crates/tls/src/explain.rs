//! Translates TLS handshake errors into messages with a cause and a remedy.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, PeerIncompatible};

use crate::certificate::print_time;
use crate::error::TlsError;

/// Our own side of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    Server,
    Client,
}

const NO_VERSION: &str =
    "the two sides have no version of TLS in common; allow TLSv1.2 or TLSv1.3 in ssl.enabled.protocols on both";
const NO_SUITE: &str =
    "the two sides have no cipher suite in common that fits the key; compare their ssl.cipher.suites";

/// Like [`explain`], for an error of a stream. `None` if TLS was not the cause.
pub fn explain_io(error: &io::Error, side: Side) -> Option<String> {
    Some(explain(error.get_ref()?.downcast_ref()?, side))
}

/// Whether a handshake has failed because one side rejected the other's certificate. Returns false if the peer sent no
/// certificate, because probes never send one.
pub fn is_certificate_error(error: &io::Error) -> bool {
    matches!(
        error.get_ref().and_then(|error| error.downcast_ref()),
        Some(
            Error::InvalidCertificate(_)
                | Error::AlertReceived(
                    AlertDescription::BadCertificate
                        | AlertDescription::CertificateExpired
                        | AlertDescription::CertificateRevoked
                        | AlertDescription::CertificateUnknown
                        | AlertDescription::UnknownCA
                        | AlertDescription::UnsupportedCertificate
                )
        )
    )
}

/// Describes a handshake error in one sentence, which starts in lower case and has no full stop.
pub fn explain(error: &Error, side: Side) -> String {
    let text = match error {
        Error::InvalidMessage(InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion) => {
            match side {
                Side::Server => "the client sent plaintext to a TLS port; set its security.protocol to SSL or SASL_SSL",
                Side::Client => "the server does not speak TLS on this port; check the port and security.protocol",
            }
        }
        Error::NoCertificatesPresented if side == Side::Server => {
            "the client presented no certificate, but ssl.client.auth is required (mTLS); give the client a \
             certificate from a CA in this listener's truststore"
        }
        Error::PeerIncompatible(
            PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig
            | PeerIncompatible::SupportedVersionsExtensionRequired
            | PeerIncompatible::SignatureAlgorithmsExtensionRequired
            | PeerIncompatible::Tls12NotOffered
            | PeerIncompatible::Tls12NotOfferedOrEnabled,
        ) => NO_VERSION,
        Error::PeerIncompatible(
            PeerIncompatible::NoCipherSuitesInCommon
            | PeerIncompatible::NoKxGroupsInCommon
            | PeerIncompatible::NoSignatureSchemesInCommon,
        ) => NO_SUITE,
        Error::AlertReceived(alert) => return of_alert(*alert, side),
        Error::InvalidCertificate(error) => return TlsError::new(of_certificate(error, side)).to_string(),
        _ => return format!("TLS failed: {error}"),
    };
    text.to_owned()
}

fn of_alert(alert: AlertDescription, side: Side) -> String {
    let text = match (alert, side) {
        (AlertDescription::ProtocolVersion, _) => NO_VERSION,
        (AlertDescription::CertificateRequired, _) => "the server requires a certificate; set ssl.keystore.location",
        (AlertDescription::CertificateExpired, _) => {
            "the peer says that our certificate has expired or is not valid yet; renew it, or check the clocks"
        }
        (AlertDescription::HandshakeFailure | AlertDescription::InsufficientSecurity, _) => {
            "the peer aborted the handshake; compare ssl.cipher.suites and ssl.enabled.protocols, and whether it \
             requires a certificate"
        }
        (
            AlertDescription::UnknownCA
            | AlertDescription::CertificateUnknown
            | AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::DecryptError,
            _,
        ) => match side {
            Side::Server => {
                "the client rejected our certificate; its truststore must contain our CA, and the certificate must \
                 include the host that the client connects to"
            }
            Side::Client => {
                "the server rejected our certificate, or requires one; set ssl.keystore.location to a certificate \
                 from a CA in the server's truststore"
            }
        },
        _ => "the peer closed the TLS session; its log has the reason",
    };
    format!("{text} (alert {alert:?})")
}

fn of_certificate(error: &CertificateError, side: Side) -> String {
    match error {
        CertificateError::ExpiredContext { not_after, .. } => {
            format!("the peer's certificate has expired on {}; renew it", print_time(*not_after))
        }
        CertificateError::NotValidYetContext { not_before, .. } => {
            format!("the peer's certificate is not valid before {}; check the clocks", print_time(*not_before))
        }
        CertificateError::NotValidForNameContext { expected, presented } => format!(
            "the server's certificate is for [{}] and lacks the host {}; connect to one of its names, add the host \
             to its subject alternative names, or leave ssl.endpoint.identification.algorithm empty",
            presented.join(", "),
            expected.to_str()
        ),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => format!(
            "the peer's certificate lacks the extended key usage {}; a node's needs both serverAuth and clientAuth",
            if side == Side::Server { "clientAuth" } else { "serverAuth" }
        ),
        CertificateError::UnsupportedSignatureAlgorithmContext { .. }
        | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
            "the peer's chain has a key or signature that is not supported; use RSA, P-256, P-384 or Ed25519, with \
             SHA-256 or SHA-384"
                .to_owned()
        }
        CertificateError::Other(other) if other.0.is::<TlsError>() => other.0.to_string(),
        _ => format!("the peer's certificate is invalid ({error}); check its chain with openssl verify"),
    }
}
