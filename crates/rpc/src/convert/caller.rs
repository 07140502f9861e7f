//! The caller of a request that is forwarded to the active controller.

use raftsman_types::{Caller, Principal, UserGroups};

use super::ConvertError;
use crate::controller::ForwardRequest;

/// A request in which only the caller's fields are set.
pub fn caller_to_pb(caller: &Caller) -> ForwardRequest {
    ForwardRequest {
        principal: caller.principal.to_string(),
        listener: caller.listener.as_deref().unwrap_or_default().to_owned(),
        client_address: caller.host(),
        client_id: caller.client_id.as_deref().unwrap_or_default().to_owned(),
        is_by_token: caller.is_by_token,
        groups: caller.groups.names().to_vec(),
        has_unknown_groups: caller.groups.is_unknown(),
        ..Default::default()
    }
}

/// # Errors
/// The principal is of an unknown type, or the address is none.
pub fn caller_from_pb(request: &ForwardRequest) -> Result<Caller, ConvertError> {
    let malformed =
        |field, text: &str| ConvertError::Malformed { field, reason: format!("{text:?} is not understood") };
    let principal = match request.principal.as_str() {
        "Node" => Principal::Node,
        text => Principal::User(text.strip_prefix("User:").ok_or_else(|| malformed("principal", text))?.into()),
    };
    let address = match request.client_address.as_str() {
        "" => None,
        text => Some(text.parse().map_err(|_| malformed("client_address", text))?),
    };
    let listener = (!request.listener.is_empty()).then(|| request.listener.as_str().into());
    let client_id = (!request.client_id.is_empty()).then(|| request.client_id.as_str().into());
    let groups = if request.has_unknown_groups { UserGroups::UNKNOWN } else { UserGroups::new(request.groups.clone()) };
    Ok(Caller { principal, groups, address, listener, client_id, is_by_token: request.is_by_token })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_user_becomes_a_node_on_the_way() {
        for (name, sent) in [("alice", "User:alice"), ("", "User:"), ("Node", "User:Node")] {
            let user = Caller::of(Principal::User(name.into()));
            let caller = Caller { address: Some([192, 0, 2, 1].into()), listener: Some("L".into()), ..user };
            let request = caller_to_pb(&caller);
            assert_eq!([&request.principal, &request.listener, &request.client_address], [sent, "L", "192.0.2.1"]);
            assert_eq!(caller_from_pb(&request), Ok(caller));
        }
        assert!(caller_from_pb(&ForwardRequest { principal: "alice".to_owned(), ..Default::default() }).is_err());
    }

    #[test]
    fn the_client_id_and_an_authentication_by_token_reach_the_controller() {
        let caller = Caller { client_id: Some("app".into()), is_by_token: true, ..Caller::of(Principal::anonymous()) };
        assert_eq!(caller_from_pb(&caller_to_pb(&caller)), Ok(caller));
    }

    #[test]
    fn a_node_must_name_itself() {
        let request = caller_to_pb(&Caller::NODE);
        assert_eq!(request.principal, "Node");
        assert_eq!(caller_from_pb(&request), Ok(Caller::NODE));
        assert!(caller_from_pb(&ForwardRequest::default()).is_err());
    }
}
