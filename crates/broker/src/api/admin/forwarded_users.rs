//! The error responses of the forwarded APIs for SCRAM users and delegation tokens, for when the controller does not
//! respond.

use std::collections::BTreeSet;

use raftsman_protocol::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
};
use raftsman_protocol::messages::create_delegation_token::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse,
};
use raftsman_protocol::messages::expire_delegation_token::{
    ExpireDelegationTokenRequest, ExpireDelegationTokenResponse,
};
use raftsman_protocol::messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};

use super::forward::{Forwarded, Outcome};
use super::forwarded::TIMEOUT_MS;

impl Forwarded for AlterUserScramCredentialsRequest {
    fn timeout_ms(&self) -> i32 {
        TIMEOUT_MS
    }

    fn rejected(&self, _version: i16, why: &Outcome) -> AlterUserScramCredentialsResponse {
        let deleted = self.deletions.iter().map(|deletion| &deletion.name);
        let users: BTreeSet<_> = deleted.chain(self.upsertions.iter().map(|upsertion| &upsertion.name)).collect();
        let results = users.into_iter().map(|user| {
            let (error_code, error_message) = why.fields();
            AlterUserScramCredentialsResult { user: user.clone(), error_code, error_message }
        });
        AlterUserScramCredentialsResponse { results: results.collect(), ..Default::default() }
    }
}

macro_rules! token_requests {
    ($($request:ty => $response:ident { $($time:ident),+ };)+) => {$(
        impl Forwarded for $request {
            fn timeout_ms(&self) -> i32 {
                TIMEOUT_MS
            }

            fn rejected(&self, _version: i16, why: &Outcome) -> $response {
                $response { error_code: why.fields().0, $($time: -1,)+ ..Default::default() }
            }
        }
    )+};
}

token_requests! {
    CreateDelegationTokenRequest
        => CreateDelegationTokenResponse { issue_timestamp_ms, expiry_timestamp_ms, max_timestamp_ms };
    RenewDelegationTokenRequest => RenewDelegationTokenResponse { expiry_timestamp_ms };
    ExpireDelegationTokenRequest => ExpireDelegationTokenResponse { expiry_timestamp_ms };
}
