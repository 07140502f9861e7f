use serde_json::Value;

/// A provider's metadata (OpenID Connect Discovery 1.0).
#[derive(Debug)]
pub struct Discovery(Value);

impl Discovery {
    /// # Errors
    /// The text is not the metadata of exactly this issuer (section 4.3).
    pub fn read(json: &[u8], issuer: &str) -> Result<Discovery, String> {
        let document: Value = serde_json::from_slice(json).map_err(|_| "the discovery document is not JSON")?;
        match document["issuer"].as_str() {
            Some(named) if named == issuer => Ok(Discovery(document)),
            Some(named) => Err(format!("the provider's issuer is {named:?}, but the configured one is {issuer:?}")),
            None => Err("the discovery document names no issuer".to_owned()),
        }
    }

    /// The URL in a field such as `token_endpoint`.
    ///
    /// # Errors
    /// The provider has no such endpoint.
    pub fn endpoint(&self, field: &str) -> Result<&str, String> {
        self.0[field].as_str().ok_or_else(|| format!("the provider's discovery document has no {field}"))
    }

    /// Whether a list such as `scopes_supported` has this value. `None` if the provider does not publish the list.
    pub fn supports(&self, list: &str, value: &str) -> Option<bool> {
        Some(self.0[list].as_array()?.iter().any(|listed| listed == value))
    }

    /// Whether every authorization response names the issuer (RFC 9207).
    pub fn sends_issuer(&self) -> bool {
        self.0["authorization_response_iss_parameter_supported"] == true
    }
}
