use crate::{ApiKey, DecodeError, EncodeError, Reader, Str, Writer};

/// The header of every request.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RequestHeader {
    /// The number of the API, which may be unknown.
    pub api_key: i16,
    /// The version of the request. The header's own version depends on it.
    pub api_version: i16,
    /// A number that the client chose. The response repeats it.
    pub correlation_id: i32,
    /// The client's own name for itself.
    pub client_id: Option<Str>,
}

impl RequestHeader {
    fn header_version(&self) -> i16 {
        // An unknown API is read with header version 1, which nearly all APIs use. That is enough
        // to reject it by name.
        ApiKey::from_code(self.api_key).map_or(1, |key| key.request_header_version(self.api_version))
    }

    /// Reads a header. Its version depends on the API and the request's version.
    pub fn decode(r: &mut Reader) -> Result<RequestHeader, DecodeError> {
        let (api_key, api_version, correlation_id) = (r.i16()?, r.i16()?, r.i32()?);
        let mut header = RequestHeader { api_key, api_version, correlation_id, client_id: None };
        let version = header.header_version();
        if version >= 1 {
            // Not compact even in version 2, so that a broker can read it before it knows the
            // version (KIP-482).
            header.client_id = r.nullable_string(false)?;
        }
        if version >= 2 {
            r.skip_tagged_fields()?;
        }
        Ok(header)
    }

    pub fn encode(&self, w: &mut Writer) -> Result<(), EncodeError> {
        w.i16(self.api_key);
        w.i16(self.api_version);
        w.i32(self.correlation_id);
        let version = self.header_version();
        if version >= 1 {
            w.nullable_string(self.client_id.as_ref(), false)?;
        }
        if version >= 2 {
            w.uvarint(0);
        }
        Ok(())
    }
}
