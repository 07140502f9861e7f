//! Checks that the caller of a forwarded request can be authorized.

use raftsman_metadata::Authorizer;
use raftsman_rpc::controller::ForwardRequest;
use raftsman_types::ErrorCode;

use crate::decide::RequestError;

/// # Errors
/// The sender relies on this controller to authorize the caller, but this controller has no authorizer.
pub(super) fn check_authorizer(authorizer: &Authorizer, request: &ForwardRequest) -> Result<(), RequestError> {
    if request.needs_authorizer && !authorizer.is_configured() {
        let message = "The active controller cannot authorize the client: set authorizer.class.name on all controllers, as on \
             the node that received the request.";
        return Err(RequestError { code: ErrorCode::ClusterAuthorizationFailed, message: message.to_owned() });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::AuthorizerSettings;

    use super::*;

    #[test]
    fn no_request_gains_permissions_on_its_way_to_the_controller() {
        let request = |needs_authorizer| ForwardRequest { needs_authorizer, ..Default::default() };
        assert!(check_authorizer(&Authorizer::standard(AuthorizerSettings::default()), &request(true)).is_ok());
        assert!(check_authorizer(&Authorizer::NONE, &request(false)).is_ok());
        assert!(check_authorizer(&Authorizer::NONE, &request(true)).is_err());
    }
}
