use subtle::ConstantTimeEq;

use super::SaslServer;

/// Checks a client's message of the mechanism PLAIN (RFC 4616). Returns the user's name.
///
/// # Errors
/// The message for the client. It does not say whether the user exists.
pub(super) fn check(server: &SaslServer, message: &[u8]) -> Result<String, &'static str> {
    const UNREADABLE: &str = "Invalid SASL/PLAIN response: expected 3 tokens";
    let text = std::str::from_utf8(message).map_err(|_| UNREADABLE)?;
    let mut tokens = text.split('\0');
    let (Some(authorization_id), Some(name), Some(password), None) =
        (tokens.next(), tokens.next(), tokens.next(), tokens.next())
    else {
        return Err(UNREADABLE);
    };
    if name.is_empty() {
        return Err("Authentication failed: username not specified");
    }
    if password.is_empty() {
        return Err("Authentication failed: password not specified");
    }
    let known = server.users.get(name);
    let is_right: bool = known.map_or("", String::as_str).as_bytes().ct_eq(password.as_bytes()).into();
    if known.is_none() || !is_right {
        return Err("Authentication failed: Invalid username or password");
    }
    if !authorization_id.is_empty() && authorization_id != name {
        return Err("Authentication failed: Client requested an authorization id that is different from username");
    }
    Ok(name.to_owned())
}

/// Creates the message that [`check`] reads.
pub(crate) fn message(name: &str, password: &str) -> Vec<u8> {
    format!("\0{name}\0{password}").into_bytes()
}
