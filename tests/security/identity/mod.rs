//! Users of an identity provider: their groups, bearer tokens, single sign-on and `raftsman login`.

mod groups;
mod keycloak;
mod mock_provider;
mod provider;
mod rig;
mod single_sign_on;
mod token_shapes;
