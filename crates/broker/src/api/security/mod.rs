pub(super) mod delegation_tokens;
pub(super) mod describe_acls;
pub(super) mod describe_user_scram_credentials;
pub(super) mod sasl;
