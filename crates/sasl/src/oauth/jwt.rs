use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use raftsman_types::WallTime;
use serde_json::{Map, Value};

/// Writes no padding, and reads text with or without.
pub(super) const BASE64: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_encode_padding(false).with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The parts of a token. Nothing in them is checked yet.
pub(super) struct Jwt<'a> {
    pub header: Map<String, Value>,
    pub claims: Map<String, Value>,
    /// What the signature covers.
    pub signed: &'a str,
    pub signature: Vec<u8>,
}

impl Jwt<'_> {
    pub(super) fn read(token: &str) -> Option<Jwt<'_>> {
        let object = |part: &str| serde_json::from_slice(&BASE64.decode(part).ok()?).ok();
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        Some(Jwt {
            header: object(header)?,
            claims: object(claims)?,
            signed,
            signature: BASE64.decode(signature).ok()?,
        })
    }

    /// A claim that is a text and not blank.
    pub(super) fn text(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str().map(str::trim).filter(|text| !text.is_empty())
    }

    /// A claim that is one text or a list of them.
    pub(super) fn texts(&self, claim: &str) -> impl Iterator<Item = &str> {
        let values = match self.claims.get(claim) {
            Some(Value::Array(values)) => values.as_slice(),
            Some(value) => std::slice::from_ref(value),
            None => &[],
        };
        values.iter().filter_map(Value::as_str)
    }

    /// A claim in seconds since 1970, which may have a fraction.
    pub(super) fn time(&self, claim: &str) -> Option<WallTime> {
        Some(WallTime((self.claims.get(claim)?.as_f64()? * 1000.0).round() as i64))
    }
}
