// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Lists delegation tokens with their HMACs (KIP-48).

use bytes::Bytes;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 41, versions 0-3.
#[derive(Debug, Clone, PartialEq)]
pub struct DescribeDelegationTokenRequest {
    /// Versions 0-3, nullable.
    pub owners: Option<Vec<DescribeDelegationTokenOwner>>,
}

impl Default for DescribeDelegationTokenRequest {
    fn default() -> Self {
        Self { owners: Some(Vec::new()) }
    }
}

impl Message for DescribeDelegationTokenRequest {
    const NAME: &'static str = "DescribeDelegationTokenRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=3;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 2;
        let value =
            Self { owners: r.nullable_array(flexible, 2, |r| DescribeDelegationTokenOwner::decode(r, version))? };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 2;
        w.nullable_array(self.owners.as_deref(), flexible, |w, value| value.encode(w, version))?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

const _: () = assert!(ApiKey::DescribeDelegationToken as i16 == 41);

impl Request for DescribeDelegationTokenRequest {
    const KEY: ApiKey = ApiKey::DescribeDelegationToken;
    type Response = DescribeDelegationTokenResponse;
}

/// Part of `DescribeDelegationTokenRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeDelegationTokenOwner {
    /// Versions 0-3.
    pub principal_type: Str,
    /// Versions 0-3.
    pub principal_name: Str,
}

impl DescribeDelegationTokenOwner {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let value = Self { principal_type: r.string(flexible)?, principal_name: r.string(flexible)? };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(&self.principal_type, flexible)?;
        w.string(&self.principal_name, flexible)?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

/// API 41, versions 0-3.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribeDelegationTokenResponse {
    /// Versions 0-3.
    pub error_code: i16,
    /// Versions 0-3.
    pub tokens: Vec<DescribedDelegationToken>,
    /// Versions 0-3.
    pub throttle_time_ms: i32,
}

impl Message for DescribeDelegationTokenResponse {
    const NAME: &'static str = "DescribeDelegationTokenResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=3;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 2;
        let value = Self {
            error_code: r.i16()?,
            tokens: r.array(flexible, 29, |r| DescribedDelegationToken::decode(r, version))?,
            throttle_time_ms: r.i32()?,
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 2;
        w.i16(self.error_code);
        w.array(&self.tokens, flexible, |w, value| value.encode(w, version))?;
        w.i32(self.throttle_time_ms);
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }

    fn throttle_time_ms(&self) -> i32 {
        self.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, throttle_time_ms: i32) {
        self.throttle_time_ms = throttle_time_ms;
    }

    fn visit_errors(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}

/// Part of `DescribeDelegationTokenResponse`.
#[derive(Clone, PartialEq, Default)]
pub struct DescribedDelegationToken {
    /// Versions 0-3.
    pub principal_type: Str,
    /// Versions 0-3.
    pub principal_name: Str,
    /// Version 3, dropped in others.
    pub token_requester_principal_type: Str,
    /// Version 3, dropped in others.
    pub token_requester_principal_name: Str,
    /// Versions 0-3.
    pub issue_timestamp: i64,
    /// Versions 0-3.
    pub expiry_timestamp: i64,
    /// Versions 0-3.
    pub max_timestamp: i64,
    /// Versions 0-3.
    pub token_id: Str,
    /// Versions 0-3.
    pub hmac: Bytes,
    /// Versions 0-3.
    pub renewers: Vec<DescribedDelegationTokenRenewer>,
}

impl std::fmt::Debug for DescribedDelegationToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DescribedDelegationToken")
            .field("principal_type", &self.principal_type)
            .field("principal_name", &self.principal_name)
            .field("token_requester_principal_type", &self.token_requester_principal_type)
            .field("token_requester_principal_name", &self.token_requester_principal_name)
            .field("issue_timestamp", &self.issue_timestamp)
            .field("expiry_timestamp", &self.expiry_timestamp)
            .field("max_timestamp", &self.max_timestamp)
            .field("token_id", &self.token_id)
            .field("renewers", &self.renewers)
            .finish_non_exhaustive()
    }
}

impl DescribedDelegationToken {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let value = Self {
            principal_type: r.string(flexible)?,
            principal_name: r.string(flexible)?,
            token_requester_principal_type: if version >= 3 { r.string(true)? } else { Str::default() },
            token_requester_principal_name: if version >= 3 { r.string(true)? } else { Str::default() },
            issue_timestamp: r.i64()?,
            expiry_timestamp: r.i64()?,
            max_timestamp: r.i64()?,
            token_id: r.string(flexible)?,
            hmac: r.bytes(flexible)?,
            renewers: r.array(flexible, 2, |r| DescribedDelegationTokenRenewer::decode(r, version))?,
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(&self.principal_type, flexible)?;
        w.string(&self.principal_name, flexible)?;
        if version >= 3 {
            w.string(&self.token_requester_principal_type, true)?;
        }
        if version >= 3 {
            w.string(&self.token_requester_principal_name, true)?;
        }
        w.i64(self.issue_timestamp);
        w.i64(self.expiry_timestamp);
        w.i64(self.max_timestamp);
        w.string(&self.token_id, flexible)?;
        w.bytes(&self.hmac, flexible)?;
        w.array(&self.renewers, flexible, |w, value| value.encode(w, version))?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

/// Part of `DescribeDelegationTokenResponse`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct DescribedDelegationTokenRenewer {
    /// Versions 0-3.
    pub principal_type: Str,
    /// Versions 0-3.
    pub principal_name: Str,
}

impl DescribedDelegationTokenRenewer {
    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 2;
        let value = Self { principal_type: r.string(flexible)?, principal_name: r.string(flexible)? };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 2;
        w.string(&self.principal_type, flexible)?;
        w.string(&self.principal_name, flexible)?;
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}
