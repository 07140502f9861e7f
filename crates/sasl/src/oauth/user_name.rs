//! Keeps the users of an identity provider from taking the names of others.

use std::sync::Arc;

use super::jwt::Jwt;
use crate::outcome::Rejection;

/// The user names with which this node authenticates to other nodes.
#[derive(Debug, Clone, Default)]
pub struct NodeNames(pub Vec<Arc<str>>);

impl NodeNames {
    /// # Errors
    /// A provider's user with this name would get permissions that are not meant for a person.
    pub fn check(&self, name: &str) -> Result<(), Rejection> {
        if ["ANONYMOUS", "*"].contains(&name) || self.0.iter().any(|own| **own == *name) {
            let reason = format!("the user name {name} is reserved for the cluster: rename the user at the provider");
            return Err(Rejection::because(reason).of(name));
        }
        Ok(())
    }
}

pub(super) fn check_claim(jwt: &Jwt<'_>, claim: &str) -> Result<(), String> {
    if jwt.claims.get(claim).and_then(|name| name.as_str()) != jwt.text(claim) {
        return Err(format!("the token's claim {claim} has blanks around the user name"));
    }
    // Some providers send the boolean as a string.
    let is_unverified = jwt.claims.get("email_verified").is_some_and(|it| *it != true && *it != "true");
    if claim == "email" && is_unverified {
        return Err("the provider has not verified the user's email address (email_verified)".to_owned());
    }
    Ok(())
}
