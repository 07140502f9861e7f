//! Parses SCRAM messages: comma-separated `k=value` attributes in a fixed order.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Limit for a message. A server keeps the first one until the login ends.
const MAX_MESSAGE_BYTES: usize = 4 << 10;

pub(super) struct ClientFirst<'a> {
    /// Empty if there is none.
    pub authorization_id: String,
    pub name: String,
    pub nonce: &'a str,
    pub is_token: bool,
    /// The part that both sides sign.
    pub bare: &'a str,
}

pub(super) struct ServerFirst<'a> {
    pub nonce: &'a str,
    pub salt: Vec<u8>,
    pub iterations: u32,
    pub whole: &'a str,
}

pub(super) struct ClientFinal<'a> {
    pub nonce: &'a str,
    pub proof: Vec<u8>,
    pub without_proof: &'a str,
}

fn text(message: &[u8]) -> Option<&str> {
    std::str::from_utf8(message).ok().filter(|text| text.len() <= MAX_MESSAGE_BYTES && !text.contains('\0'))
}

fn value<'a>(attributes: &mut impl Iterator<Item = &'a str>, start: &str) -> Option<&'a str> {
    attributes.next()?.strip_prefix(start).filter(|value| !value.is_empty())
}

pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

fn unescape(escaped: &str) -> Option<String> {
    let name = escaped.replace("=2C", ",").replace("=3D", "=");
    (escape(&name) == escaped).then_some(name)
}

/// Reads the header of RFC 5801, with which OAUTHBEARER begins, too. Returns the authorization id,
/// which may be empty, and the rest of the message.
pub(crate) fn authorization_id(message: &str) -> Option<(String, &str)> {
    let (id, rest) = message.strip_prefix("n,").or_else(|| message.strip_prefix("y,"))?.split_once(',')?;
    Some((if id.is_empty() { String::new() } else { unescape(id.strip_prefix("a=")?)? }, rest))
}

impl ClientFirst<'_> {
    pub(super) fn read(message: &[u8]) -> Option<ClientFirst<'_>> {
        let (authorization_id, bare) = authorization_id(text(message)?)?;
        let mut attributes = bare.split(',');
        let name = unescape(value(&mut attributes, "n=")?)?;
        let nonce = value(&mut attributes, "r=")?;
        let is_token = attributes.any(|extension| extension.eq_ignore_ascii_case("tokenauth=true"));
        Some(ClientFirst { authorization_id, name, nonce, is_token, bare })
    }
}

impl ServerFirst<'_> {
    pub(super) fn read(message: &[u8]) -> Option<ServerFirst<'_>> {
        let whole = text(message)?;
        let mut attributes = whole.split(',');
        let nonce = value(&mut attributes, "r=")?;
        let salt = STANDARD.decode(attributes.next()?.strip_prefix("s=")?).ok()?;
        let iterations = value(&mut attributes, "i=")?.parse().ok()?;
        Some(ServerFirst { nonce, salt, iterations, whole })
    }
}

impl ClientFinal<'_> {
    /// The repeated header is ignored, as in Kafka: no channel is bound, and some clients always
    /// send the same.
    pub(super) fn read(message: &[u8]) -> Option<ClientFinal<'_>> {
        let (without_proof, proof) = text(message)?.rsplit_once(",p=")?;
        let mut attributes = without_proof.split(',');
        value(&mut attributes, "c=")?;
        Some(ClientFinal { nonce: value(&mut attributes, "r=")?, proof: STANDARD.decode(proof).ok()?, without_proof })
    }
}

/// The signature in the server's last message.
pub(super) fn server_signature(message: &[u8]) -> Option<Vec<u8>> {
    STANDARD.decode(value(&mut text(message)?.split(','), "v=")?).ok()
}
