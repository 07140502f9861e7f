//! Rejects SaslHandshake (key 17) and SaslAuthenticate (key 36) with ILLEGAL_SASL_STATE when they arrive outside a SASL
//! exchange. During authentication, the network layer handles both requests.

use raftsman_protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use raftsman_protocol::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use raftsman_types::ErrorCode;

use crate::api::{CloseReason, Context, Node};

pub async fn handshake(
    _ctx: &Context<impl Node>,
    _request: SaslHandshakeRequest,
    _version: i16,
) -> Result<SaslHandshakeResponse, CloseReason> {
    Ok(SaslHandshakeResponse { error_code: ErrorCode::IllegalSaslState.code(), mechanisms: Vec::new() })
}

pub async fn authenticate(
    _ctx: &Context<impl Node>,
    _request: SaslAuthenticateRequest,
    _version: i16,
) -> Result<SaslAuthenticateResponse, CloseReason> {
    let error_message = Some("SaslAuthenticate request received after successful authentication".into());
    Ok(SaslAuthenticateResponse { error_code: ErrorCode::IllegalSaslState.code(), error_message, ..Default::default() })
}
