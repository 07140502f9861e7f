use std::fmt;
use std::sync::Arc;

use subtle::ConstantTimeEq;

/// The value of `metrics.bearer.token`. `Debug` does not show it.
#[derive(Clone)]
pub struct BearerToken(Arc<str>);

impl BearerToken {
    pub fn new(token: &str) -> BearerToken {
        BearerToken(token.into())
    }

    /// Whether an `Authorization` header contains this token. The comparison's timing reveals only the token's length.
    pub fn is_in(&self, header: &str) -> bool {
        header.split_once(' ').is_some_and(|(scheme, token)| {
            scheme.eq_ignore_ascii_case("bearer") && bool::from(token.trim().as_bytes().ct_eq(self.0.as_bytes()))
        })
    }
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BearerToken")
    }
}
