//! The client's message: a header, then pairs `key=value`, each ended by the byte 1.

use crate::scram::authorization_id;

const SEPARATOR: char = '\u{1}';

/// Further pairs that a client sends with its token. Some hosted clusters need them; our servers
/// ignore them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Extensions(String);

impl Extensions {
    /// # Errors
    /// A pair cannot be sent. The message does not quote its value.
    pub fn new<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> Result<Extensions, String> {
        let mut text = String::new();
        for (key, value) in pairs {
            if key.is_empty() || key == "auth" || !key.bytes().all(|byte| byte.is_ascii_alphabetic()) {
                return Err(format!("the name of the extension {key} must have only letters, and not be auth"));
            }
            if value.is_empty() || !value.bytes().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace()) {
                return Err(format!("the value of the extension {key} must be printable ASCII"));
            }
            text += &format!("{key}={value}{SEPARATOR}");
        }
        Ok(Extensions(text))
    }
}

pub(crate) fn message(token: &str, extensions: &Extensions) -> Vec<u8> {
    format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{}{SEPARATOR}", extensions.0).into_bytes()
}

/// Returns the authorization id, which may be empty, and the token.
pub(crate) fn read_message(message: &[u8]) -> Option<(String, &str)> {
    let (authorization_id, pairs) = authorization_id(std::str::from_utf8(message).ok()?)?;
    let mut pairs = pairs.strip_prefix(SEPARATOR)?.strip_suffix(SEPARATOR)?.split_terminator(SEPARATOR);
    let (scheme, token) = pairs.find_map(|pair| pair.strip_prefix("auth="))?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some((authorization_id, token.trim_start()))
}
