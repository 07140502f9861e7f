//! Why a provider has rejected a request (RFC 6749, section 5.2).

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

const MAX_CODE_BYTES: usize = 64;
const MAX_DESCRIPTION_CHARS: usize = 500;
const SECRET_FIELDS: [&str; 6] = ["client_secret", "code", "code_verifier", "device_code", "refresh_token", "token"];
/// Hiding a shorter value would garble ordinary words.
const MIN_SECRET_BYTES: usize = 4;

/// Displays as ` (CODE: DESCRIPTION)` in one line, or as nothing.
#[derive(Debug, Default)]
pub struct ErrorResponse {
    /// Such as `invalid_client`.
    pub code: Option<String>,
    description: Option<String>,
}

impl ErrorResponse {
    /// Some providers quote the request, so the secrets in its `authorization` header and its `form` are hidden.
    pub fn read(response: &[u8], authorization: Option<&str>, form: &str) -> ErrorResponse {
        let response: Value = serde_json::from_slice(response).unwrap_or_default();
        let secrets = secrets_of(authorization, form);
        let hide = |text: &str| secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, "[hidden]"));
        ErrorResponse::new(response["error"].as_str(), response["error_description"].as_str().map(hide).as_deref())
    }

    pub fn new(code: Option<&str>, description: Option<&str>) -> ErrorResponse {
        let is_code = |code: &&str| {
            code.len() <= MAX_CODE_BYTES && code.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_')
        };
        let one_line = |text: &str| {
            let reverses_direction = |it: char| matches!(it, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
            let words = text
                .split(|it: char| it.is_control() || it.is_whitespace() || reverses_direction(it))
                .filter(|word| !word.is_empty());
            Vec::from_iter(words).join(" ").chars().take(MAX_DESCRIPTION_CHARS).collect::<String>()
        };
        ErrorResponse {
            code: code.filter(is_code).map(str::to_owned),
            description: description.map(one_line).filter(|text| !text.is_empty()),
        }
    }
}

/// Each secret in the forms in which a provider may quote it, the longest first.
fn secrets_of(authorization: Option<&str>, form: &str) -> Vec<String> {
    let fields = form.split('&').filter_map(|field| field.split_once('='));
    let mut secrets = Vec::from_iter(fields.filter(|(name, _)| SECRET_FIELDS.contains(name)).map(|it| it.1.to_owned()));
    if let Some((_, credentials)) = authorization.and_then(|header| header.split_once(' ')) {
        let pair = STANDARD.decode(credentials).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        secrets.extend(pair.and_then(|pair| Some(pair.split_once(':')?.1.to_owned())));
        secrets.push(credentials.to_owned());
    }
    let decode = |secret: &String| form_urlencoded::parse(secret.as_bytes()).next().map(|it| it.0.into_owned());
    secrets.extend(Vec::from_iter(secrets.iter().filter(|secret| !secret.contains(['&', '='])).filter_map(decode)));
    secrets.retain(|secret| secret.len() >= MIN_SECRET_BYTES);
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    secrets
}

impl fmt::Display for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.code, &self.description) {
            (Some(code), Some(description)) => write!(f, " ({code}: {description})"),
            (Some(text), None) | (None, Some(text)) => write!(f, " ({text})"),
            (None, None) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::TokenRequest;

    #[test]
    fn a_description_is_one_line_without_the_secrets_of_the_request() {
        let header = TokenRequest::new("app", "top secret", None, true).authorization;
        let description = format!("no\r\n\x1b[2J {header}, top secret, top+secret, a/token, a%2Ftoken, cli");
        let response = json!({ "error": "invalid_grant", "error_description": description }).to_string();
        assert_eq!(
            ErrorResponse::read(response.as_bytes(), Some(&header), "refresh_token=a%2Ftoken&client_id=cli")
                .to_string(),
            " (invalid_grant: no [2J Basic [hidden], [hidden], [hidden], [hidden], [hidden], cli)"
        );
        assert_eq!(ErrorResponse::read(b"<html>", None, "").to_string(), "");
    }
}
