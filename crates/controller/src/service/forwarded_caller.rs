//! Determines the principal with which a forwarded request is authorized.

use raftsman_metadata::Authorizer;
use raftsman_rpc::controller::ForwardRequest;
use raftsman_types::{Caller, ErrorCode};

use crate::decide::RequestError;

/// Fills in the principal of a forwarded request that has none, if an authorizer is configured. The request then runs
/// with the permissions of `peer`, the node that forwarded it.
///
/// # Errors
/// The sender relies on this controller to authorize the caller, but this controller has no authorizer.
pub(super) fn resolve_principal(
    authorizer: &Authorizer,
    peer: &Caller,
    request: &mut ForwardRequest,
) -> Result<(), RequestError> {
    if request.needs_authorizer && !authorizer.is_configured() {
        let message = "The active controller cannot authorize the client: set authorizer.class.name on all controllers, as on \
             the node that received the request.";
        return Err(RequestError { code: ErrorCode::ClusterAuthorizationFailed, message: message.to_owned() });
    }
    if request.principal.is_empty() && authorizer.is_configured() {
        request.principal = peer.principal.to_string();
        request.client_address = peer.host();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::AuthorizerSettings;
    use raftsman_rpc::caller_from_pb;
    use raftsman_types::Principal;

    use super::*;

    #[test]
    fn no_request_gains_permissions_on_its_way_to_the_controller() {
        let peer = Caller::of(Principal::User("broker".into()));
        let principal = |authorizer: &Authorizer, principal: &str, needs_authorizer| {
            let mut request =
                ForwardRequest { principal: principal.to_owned(), needs_authorizer, ..Default::default() };
            resolve_principal(authorizer, &peer, &mut request).ok()?;
            Some(caller_from_pb(&request).unwrap().principal.to_string())
        };
        let standard = Authorizer::standard(AuthorizerSettings::default());
        assert_eq!(principal(&standard, "", false).as_deref(), Some("User:broker"));
        assert_eq!(principal(&standard, "User:ann", true).as_deref(), Some("User:ann"));
        assert_eq!(principal(&Authorizer::NONE, "", false).as_deref(), Some("Node"));
        assert_eq!(principal(&Authorizer::NONE, "User:ann", true), None);
    }
}
