//! Finds out, without a socket, whether TLS settings admit the same peers as under Kafka.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, Connection, Error, ServerConnection};

use crate::certificate::{Certificate, unix_time};
use crate::client::{ClientTls, client_config};
use crate::error::TlsError;
use crate::explain::{Side, explain};
use crate::identity::Identities;
use crate::reload::Inputs;
use crate::server::ServerTls;
use crate::settings::{ClientAuth, TlsSettings};
use crate::trust::{ServerVerifier, Trust, is_authority, is_constrained};

const LABEL: &str = "dry run";

impl TlsSettings {
    /// Performs a handshake with a listener that has these settings. If nodes connect to each other through the
    /// listener, the client uses the same settings. `maps_principal` says whether the principal is derived from the
    /// client certificate.
    ///
    /// # Errors
    /// The handshake fails.
    pub fn check_handshake(&self, host: &str, maps_principal: bool) -> Result<(), TlsError> {
        let server = ServerTls::new(LABEL, self.clone())?;
        let failed =
            |(side, error)| TlsError::new(explain(&error, side)).about("the node's handshake with itself fails");
        if self.is_between_nodes {
            let client = ClientTls::new(LABEL, self.clone())?;
            let accepted = handshake(&server, client.config(), client.server_name(host)?).map_err(failed)?;
            return server.peer_principal(accepted.peer_certificates().filter(|_| maps_principal)).map(drop);
        }
        // The node's own certificate need not be valid as a client certificate, so this client presents no certificate.
        match handshake(&server, self.trusting_client(Identities::default())?, Ipv4Addr::LOCALHOST.into()) {
            Ok(_) | Err((Side::Server, Error::NoCertificatesPresented)) => Ok(()),
            Err(error) => Err(failed(error)),
        }
    }

    /// Presents a listener's own certificate to that listener as a client certificate.
    ///
    /// # Errors
    /// The listener rejects the certificate.
    pub fn check_client_auth(&self, maps_principal: bool) -> Result<(), TlsError> {
        let server = ServerTls::new(LABEL, self.clone())?;
        let client = self.trusting_client(Inputs::read(self.clone())?.identities()?)?;
        let accepted = handshake(&server, client, Ipv4Addr::LOCALHOST.into())
            .map_err(|(side, error)| TlsError::new(explain(&error, side)))?;
        let chain = accepted.peer_certificates().ok_or_else(|| TlsError::new("its CA is not in the truststore"))?;
        server.peer_principal(maps_principal.then_some(chain)).map(drop)
    }

    /// The clients' truststores are unknown, so this client trusts the listener's own certificates.
    fn trusting_client(&self, identities: Identities) -> Result<Arc<ClientConfig>, TlsError> {
        let own = Inputs::read(self.clone())?.identities()?.chains().map(|(own, _)| own.clone()).collect();
        let verifier = ServerVerifier { trust: Trust::new(own)?, accepts_any_host: true };
        client_config(self, verifier, Arc::new(identities)).map(Arc::new)
    }

    /// Returns the reason why a node with the `other` settings cannot join nodes that use these settings. Returns
    /// `None` if the node can join, or if nodes with these settings do not accept each other either.
    pub fn locks_out(&self, other: &TlsSettings) -> Option<TlsError> {
        let connect = |from: &TlsSettings, to: &TlsSettings| {
            let mut from = from.clone();
            from.accepts_any_host = true;
            let (client, server) = (ClientTls::new(LABEL, from)?, ServerTls::new(LABEL, to.clone())?);
            let accepted = handshake(&server, client.config(), Ipv4Addr::LOCALHOST.into());
            accepted.map(drop).map_err(|(side, error)| TlsError::new(explain(&error, side)))
        };
        if self == other || connect(self, self).is_err() {
            return None;
        }
        connect(other, self).and_then(|()| connect(self, other)).err()
    }

    /// Looks in a listener's keystore and truststore for indications that clients have certificates that only Java
    /// accepts.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn suspected_differences(&self) -> Result<Vec<String>, TlsError> {
        if self.client_auth() == ClientAuth::None || self.truststore.is_none() {
            return Ok(Vec::new());
        }
        let inputs = Inputs::read(self.clone())?;
        let (trust, identities) = (inputs.trust()?, inputs.identities()?);
        let mut found = Vec::new();
        for ca in trust.certificates().filter(is_authority) {
            let name = ca.subject_name();
            if is_constrained(&ca) {
                found.push(format!("only Kafka accepts certificates outside the name constraints of the CA {name}"));
            }
            found.extend(ca.unsupported_signature().map(|algorithm| {
                format!(
                    "the CA {name} is signed with {algorithm}, and client certificates signed that way are rejected"
                )
            }));
        }
        for der in identities.chains().flat_map(|(_, issuers)| issuers) {
            let ca = Certificate::parse(der)?;
            if ca.constrains_emails_or_uris() {
                found.push(format!(
                    "certificates of the CA {} with an email address or URI are rejected",
                    ca.subject_name()
                ));
            }
        }
        Ok(found)
    }

    /// Lists the reasons why this side of a connection would not accept the same peers as Java, each with its remedy.
    ///
    /// # Errors
    /// A store cannot be read.
    pub fn differences_from_java(&self, side: Side) -> Result<Vec<String>, TlsError> {
        let mut found = Vec::new();
        if !self.unsupported_suites.is_empty() {
            found.push(format!(
                "peers that need {} cannot connect; if none does, remove these from ssl.cipher.suites",
                self.unsupported_suites.join(", ")
            ));
        }
        if side == Side::Server && self.client_auth() == ClientAuth::None {
            return Ok(found);
        }
        if self.truststore.is_none() {
            found.push(
                "without a truststore, Kafka trusts the JVM's CAs and Raftsman the operating system's; set \
                 ssl.truststore.location, for example to the JVM's cacerts file"
                    .to_owned(),
            );
            return Ok(found);
        }
        let (inputs, now) = (Inputs::read(self.clone())?, SystemTime::now());
        let trust = inputs.trust()?;
        found.extend(trust.certificates().filter_map(|trusted| unusable(&trusted, now)));
        // Check the node's own chains as a sample, because peers usually get their certificates in the same way.
        for (der, issuers) in inputs.identities()?.chains() {
            let own = Certificate::parse(der)?;
            if trust.verify_client(der, issuers, unix_time(now)).is_err()
                && trust.verify_server(der, issuers, unix_time(now)).is_err()
                && let Some(reason) = trust.unsupported(&own, issuers)
            {
                found.push(format!("a certificate like the node's own ({}) {reason}", own.subject_name()));
            }
        }
        Ok(found)
    }
}

fn unusable(trusted: &Certificate<'_>, now: SystemTime) -> Option<String> {
    // `openssl req -x509` marks a peer's self-signed certificate as a CA, but gives it no key usage.
    let may_be_a_peer = !is_authority(trusted) || matches!(trusted.key_usage(), Ok(None));
    let why = match trusted.unsupported_key() {
        Some(kind) => format!("has a key that is {kind}, so peers that depend on it"),
        None if may_be_a_peer && trusted.check_dates(now).is_err() => {
            "has expired or is not valid yet, so peers that present it".to_owned()
        }
        None => return None,
    };
    let subject = trusted.subject_name();
    Some(format!("the trusted certificate {subject} {why} are rejected; replace it, or remove it from the truststore"))
}

/// Returns the server's end of the connection, or the side that failed first.
fn handshake(
    server: &ServerTls,
    client: Arc<ClientConfig>,
    name: ServerName<'static>,
) -> Result<Connection, (Side, Error)> {
    let (at_server, at_client) = (|error| (Side::Server, error), |error| (Side::Client, error));
    let mut server = Connection::from(ServerConnection::new(server.config()).map_err(at_server)?);
    let mut client = Connection::from(ClientConnection::new(client, name).map_err(at_client)?);
    while client.wants_write() || server.wants_write() {
        transfer(&mut client, &mut server).map_err(at_server)?;
        transfer(&mut server, &mut client).map_err(at_client)?;
    }
    if server.is_handshaking() { Err(at_server(Error::HandshakeNotComplete)) } else { Ok(server) }
}

fn transfer(from: &mut Connection, to: &mut Connection) -> Result<(), Error> {
    let failed = |error: std::io::Error| Error::General(error.to_string());
    let mut bytes = Vec::new();
    from.write_tls(&mut bytes).map_err(failed)?;
    let mut rest = bytes.as_slice();
    while !rest.is_empty() && to.read_tls(&mut rest).map_err(failed)? > 0 {
        to.process_new_packets()?;
    }
    Ok(())
}
