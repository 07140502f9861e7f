//! Names of users and principals as people type them.

use crate::ChangeError;

/// Splits off the prefix `User:` or `Group:`, in any letter case.
fn split(text: &str) -> Option<(&'static str, &str)> {
    let (prefix, name) = text.split_once(':')?;
    let kind = ["User", "Group"].into_iter().find(|kind| kind.eq_ignore_ascii_case(prefix.trim()))?;
    Some((kind, name.trim()))
}

/// Reads `NAME` or `User:NAME`.
pub fn user_name(text: &str) -> Result<String, &'static str> {
    match split(text).unwrap_or(("User", text.trim())) {
        ("User", name) if !name.is_empty() => Ok(name.to_owned()),
        _ => Err("expected a user's name"),
    }
}

/// Like [`user_name`], but rejects the wildcard, because no ACL or quota could name such a user alone.
pub fn new_user_name(text: &str) -> Result<String, &'static str> {
    Some(user_name(text)?).filter(|name| name != "*").ok_or("* stands for all users, so no user can have that name")
}

/// Reads `NAME`, `User:NAME` or `Group:NAME`. Another word before a colon is taken for a mistyped prefix.
pub fn principal(text: &str) -> Result<String, &'static str> {
    let is_word = |prefix: &str| prefix.chars().all(|it| it.is_ascii_alphabetic());
    let has_prefix = text.trim().split_once(':').is_some_and(|(prefix, _)| is_word(prefix));
    match split(text).or((!has_prefix).then_some(("User", text.trim()))) {
        Some((kind, name)) if !name.is_empty() => Ok(format!("{kind}:{name}")),
        _ => Err("expected NAME, User:NAME or Group:NAME"),
    }
}

/// Rejects deleting the `caller`, which is a principal. Only an administrator can delete users, so one always remains.
pub fn check_user_deletion(user: &str, caller: &str) -> Result<(), ChangeError> {
    if caller.strip_prefix("User:") == Some(user) {
        return Err(ChangeError::Rejected("this is your own user; delete it as another administrator".to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_is_optional_and_has_any_case() {
        for (text, user, full) in [
            (" ann ", Some("ann"), Some("User:ann")),
            ("user: ann", Some("ann"), Some("User:ann")),
            ("User:User:ann", Some("User:ann"), Some("User:User:ann")),
            ("CN=a,O=b:c", Some("CN=a,O=b:c"), Some("User:CN=a,O=b:c")),
            ("GROUP:ops", None, Some("Group:ops")),
            ("Usr:ann", Some("Usr:ann"), None),
            ("User:", None, None),
        ] {
            assert_eq!((user_name(text).ok().as_deref(), principal(text).ok().as_deref()), (user, full), "{text}");
        }
        assert!(new_user_name("User:*").is_err() && user_name("*").is_ok());
    }
}
