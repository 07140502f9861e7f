// Written by `cargo xtask codegen` from crates/protocol/schema: change the schema, not this file.

//! Issues a delegation token (KIP-48), from version 3 on also for another user (KIP-373).

use bytes::Bytes;

use crate::message::{check_decode_version, check_encode_version};
use crate::{ApiKey, DecodeError, EncodeError, Message, Reader, Request, Str, Writer};

/// API 38, versions 0-3.
#[derive(Debug, Clone, PartialEq)]
pub struct CreateDelegationTokenRequest {
    /// Version 3, nullable.
    pub owner_principal_type: Option<Str>,
    /// Version 3, nullable.
    pub owner_principal_name: Option<Str>,
    /// Versions 0-3.
    pub renewers: Vec<CreatableRenewers>,
    /// Versions 0-3.
    pub max_lifetime_ms: i64,
}

impl Default for CreateDelegationTokenRequest {
    fn default() -> Self {
        Self {
            owner_principal_type: Some(Str::default()),
            owner_principal_name: Some(Str::default()),
            renewers: Vec::new(),
            max_lifetime_ms: 0,
        }
    }
}

impl Message for CreateDelegationTokenRequest {
    const NAME: &'static str = "CreateDelegationTokenRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=3;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 2;
        let value = Self {
            owner_principal_type: if version >= 3 { r.nullable_string(true)? } else { Some(Str::default()) },
            owner_principal_name: if version >= 3 { r.nullable_string(true)? } else { Some(Str::default()) },
            renewers: r.array(flexible, 2, |r| CreatableRenewers::decode(r, version))?,
            max_lifetime_ms: r.i64()?,
        };
        if flexible {
            r.skip_tagged_fields()?;
        }
        Ok(value)
    }

    fn encode(&self, w: &mut Writer, version: i16) -> Result<(), EncodeError> {
        check_encode_version::<Self>(version)?;
        let flexible = version >= 2;
        if version >= 3 {
            w.nullable_string(self.owner_principal_type.as_ref(), true)?;
        } else if !self.owner_principal_type.as_ref().is_some_and(|value| value.is_empty()) {
            return Err(EncodeError::UnsupportedField {
                field: "CreateDelegationTokenRequest.owner_principal_type",
                version,
            });
        }
        if version >= 3 {
            w.nullable_string(self.owner_principal_name.as_ref(), true)?;
        } else if !self.owner_principal_name.as_ref().is_some_and(|value| value.is_empty()) {
            return Err(EncodeError::UnsupportedField {
                field: "CreateDelegationTokenRequest.owner_principal_name",
                version,
            });
        }
        w.array(&self.renewers, flexible, |w, value| value.encode(w, version))?;
        w.i64(self.max_lifetime_ms);
        if flexible {
            w.uvarint(0);
        }
        Ok(())
    }
}

const _: () = assert!(ApiKey::CreateDelegationToken as i16 == 38);

impl Request for CreateDelegationTokenRequest {
    const KEY: ApiKey = ApiKey::CreateDelegationToken;
    type Response = CreateDelegationTokenResponse;
}

/// Part of `CreateDelegationTokenRequest`.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreatableRenewers {
    /// Versions 0-3.
    pub principal_type: Str,
    /// Versions 0-3.
    pub principal_name: Str,
}

impl CreatableRenewers {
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

/// API 38, versions 0-3.
#[derive(Clone, PartialEq, Default)]
pub struct CreateDelegationTokenResponse {
    /// Versions 0-3.
    pub error_code: i16,
    /// Versions 0-3.
    pub principal_type: Str,
    /// Versions 0-3.
    pub principal_name: Str,
    /// Version 3, dropped in others.
    pub token_requester_principal_type: Str,
    /// Version 3, dropped in others.
    pub token_requester_principal_name: Str,
    /// Versions 0-3.
    pub issue_timestamp_ms: i64,
    /// Versions 0-3.
    pub expiry_timestamp_ms: i64,
    /// Versions 0-3.
    pub max_timestamp_ms: i64,
    /// Versions 0-3.
    pub token_id: Str,
    /// Versions 0-3.
    pub hmac: Bytes,
    /// Versions 0-3.
    pub throttle_time_ms: i32,
}

impl std::fmt::Debug for CreateDelegationTokenResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CreateDelegationTokenResponse")
            .field("error_code", &self.error_code)
            .field("principal_type", &self.principal_type)
            .field("principal_name", &self.principal_name)
            .field("token_requester_principal_type", &self.token_requester_principal_type)
            .field("token_requester_principal_name", &self.token_requester_principal_name)
            .field("issue_timestamp_ms", &self.issue_timestamp_ms)
            .field("expiry_timestamp_ms", &self.expiry_timestamp_ms)
            .field("max_timestamp_ms", &self.max_timestamp_ms)
            .field("token_id", &self.token_id)
            .field("throttle_time_ms", &self.throttle_time_ms)
            .finish_non_exhaustive()
    }
}

impl Message for CreateDelegationTokenResponse {
    const NAME: &'static str = "CreateDelegationTokenResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=3;

    fn decode(r: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        check_decode_version::<Self>(version)?;
        let flexible = version >= 2;
        let value = Self {
            error_code: r.i16()?,
            principal_type: r.string(flexible)?,
            principal_name: r.string(flexible)?,
            token_requester_principal_type: if version >= 3 { r.string(true)? } else { Str::default() },
            token_requester_principal_name: if version >= 3 { r.string(true)? } else { Str::default() },
            issue_timestamp_ms: r.i64()?,
            expiry_timestamp_ms: r.i64()?,
            max_timestamp_ms: r.i64()?,
            token_id: r.string(flexible)?,
            hmac: r.bytes(flexible)?,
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
        w.string(&self.principal_type, flexible)?;
        w.string(&self.principal_name, flexible)?;
        if version >= 3 {
            w.string(&self.token_requester_principal_type, true)?;
        }
        if version >= 3 {
            w.string(&self.token_requester_principal_name, true)?;
        }
        w.i64(self.issue_timestamp_ms);
        w.i64(self.expiry_timestamp_ms);
        w.i64(self.max_timestamp_ms);
        w.string(&self.token_id, flexible)?;
        w.bytes(&self.hmac, flexible)?;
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
