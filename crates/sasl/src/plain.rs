//! PLAIN (RFC 4616).

use std::collections::BTreeMap;

use ring::digest::{SHA256, digest};
use subtle::ConstantTimeEq;

use crate::outcome::{Identity, Rejection};

pub(crate) fn message(name: &str, password: &str) -> Vec<u8> {
    format!("\0{name}\0{password}").into_bytes()
}

/// Checks a client's message against the password of each user.
pub(crate) fn check(users: &BTreeMap<String, String>, message: &[u8]) -> Result<Identity, Rejection> {
    let mut parts = std::str::from_utf8(message).unwrap_or_default().split('\0');
    let (Some(authorization_id), Some(name), Some(password), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(Rejection::saying("Invalid SASL/PLAIN response: expected 3 tokens"));
    };
    if name.is_empty() {
        return Err(Rejection::saying("Authentication failed: username not specified"));
    }
    if password.is_empty() {
        return Err(Rejection::saying("Authentication failed: password not specified").of(name));
    }
    if let Err(reason) = check_password(users, name, password) {
        let message = Some("Authentication failed: Invalid username or password");
        return Err(Rejection { message, ..Rejection::because(reason).of(name) });
    }
    if !authorization_id.is_empty() && authorization_id != name {
        return Err(Rejection::saying(Rejection::OTHER_AUTHORIZATION_ID).of(name));
    }
    Ok(Identity::user(name))
}

pub(crate) fn check_password(users: &BTreeMap<String, String>, name: &str, password: &str) -> Result<(), &'static str> {
    let known = users.get(name);
    // Digests are compared, so that the time does not show the length of the right password.
    let hashed = |password: &str| digest(&SHA256, password.as_bytes());
    let is_right: bool = hashed(known.map_or("", String::as_str)).as_ref().ct_eq(hashed(password).as_ref()).into();
    match known {
        None => Err("no such user in the listener's JAAS settings"),
        Some(_) if is_right && !password.is_empty() => Ok(()),
        Some(_) => Err("wrong password"),
    }
}
