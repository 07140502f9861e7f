//! An authorization denial, and its explanation in the log.

use std::fmt;

use raftsman_types::{Caller, shell_word};

use super::entry::{Acl, WILDCARD};
use super::permissions::{Operation, ResourceType};

/// The maximum length, in characters, of a principal or resource name in a log line.
const MAX_SHOWN_CHARS: usize = 500;

/// A permission that a caller has asked for and lacks.
#[derive(Debug, Clone, Copy)]
pub struct Denial<'a> {
    pub caller: &'a Caller,
    pub operation: Operation,
    pub resource_type: ResourceType,
    /// The resource's name, or `None` if the permission on any resource of the type would have been enough.
    pub name: Option<&'a str>,
    pub cause: DenialCause<'a>,
    /// Whether the request was denied. False with `authorizer.log.only`, which logs the denial but allows the request.
    pub is_enforced: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DenialCause<'a> {
    /// The node has no metadata yet, so only super users and the node's own principals have permissions.
    NotLoaded,
    Denied(&'a Acl),
    NotAllowed,
}

impl fmt::Display for Denial<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operation = self.operation;
        let resource_type = self.resource_type;
        let principal = self.caller.principal.to_string();
        let verb = if self.is_enforced { "refused" } else { "would refuse" };
        write!(f, "{verb} {} {operation:?} on ", quoted(&principal))?;
        match self.name {
            _ if resource_type == ResourceType::Cluster => f.write_str("the cluster")?,
            Some(name) => write!(f, "{resource_type:?} {}", quoted(name))?,
            None => write!(f, "any {resource_type:?}")?,
        }
        match self.cause {
            DenialCause::NotLoaded => {
                f.write_str(": this node has no metadata yet; if that is another node, add it to super.users")
            }
            DenialCause::Denied(acl) => write!(f, ": this ACL forbids it: {acl}"),
            DenialCause::NotAllowed => match self.command(&principal) {
                Some(command) => write!(f, ": to allow it, run `{command}`"),
                None => f.write_str(": no ACL allows it, and kafka-acls cannot name it"),
            },
        }
    }
}

impl Denial<'_> {
    /// Returns the command line that grants exactly this permission. Returns `None` if the command would treat the
    /// principal or resource name as a wildcard, or if a name cannot be logged verbatim.
    fn command(&self, principal: &str) -> Option<String> {
        let name = self.name.unwrap_or("NAME");
        let is_exact = |text: &str| {
            let is_shown = text.len() <= MAX_SHOWN_CHARS && !text.contains(char::is_control);
            is_shown && !text.is_empty() && text == text.trim() && text != WILDCARD
        };
        if !is_exact(name) || !is_exact(principal) || principal == "User:*" {
            return None;
        }
        let resource = match (self.resource_type.option(), quoted(name)) {
            (option, _) if self.resource_type == ResourceType::Cluster => option.to_owned(),
            (option, name) if name.starts_with('-') => format!("{option}={name}"),
            (option, name) => format!("{option} {name}"),
        };
        Some(format!(
            "kafka-acls --add --allow-principal {} --operation {:?} {resource}",
            quoted(principal),
            self.operation
        ))
    }
}

/// Quotes the text as one word for a POSIX shell, and shortens long text.
fn quoted(text: &str) -> String {
    let shown: String = text.chars().take(MAX_SHOWN_CHARS).collect();
    format!("{}{}", shell_word(&shown), if shown.len() < text.len() { "..." } else { "" })
}

#[cfg(test)]
mod tests {
    use raftsman_types::Principal;

    use super::*;
    use crate::acl::permissions::Resource;

    fn line(user: &str, resource: Resource<'_>, cause: DenialCause<'_>) -> String {
        let caller = &Caller::of(Principal::User(user.into()));
        let (resource_type, name) = (resource.resource_type(), Some(resource.name()));
        Denial { caller, operation: Operation::Describe, resource_type, name, cause, is_enforced: true }.to_string()
    }

    #[test]
    fn the_command_grants_exactly_what_was_denied() {
        for (user, resource, arguments) in [
            ("ann", Resource::Topic("orders"), "User:ann --operation Describe --topic orders"),
            ("CN=a\\, b", Resource::Cluster, r#""User:CN=a\\, b" --operation Describe --cluster"#),
            ("ann", Resource::Group("it's $(x)"), r#"User:ann --operation Describe --group "it's "'$(x)'"#),
            ("ann", Resource::Group("--cluster"), "User:ann --operation Describe --group=--cluster"),
        ] {
            let line = line(user, resource, DenialCause::NotAllowed);
            assert!(line.ends_with(&format!("`kafka-acls --add --allow-principal {arguments}`")), "{line}");
        }
        let long = "x".repeat(30_000);
        for (user, group) in [("ann", "*"), ("*", "g"), ("ann", "* "), ("ann", "a\nb"), ("ann", ""), ("ann", &long)] {
            let line = line(user, Resource::Group(group), DenialCause::NotAllowed);
            assert!(!line.contains("--add") && line.len() < 2 * MAX_SHOWN_CHARS, "{line}");
        }
    }

    #[test]
    fn a_deny_is_named_instead_of_a_command() {
        let deny = Acl::deny("*", Operation::All, Resource::Topic("t"));
        let line = line("ann", Resource::Topic("t"), DenialCause::Denied(&deny));
        assert!(line.starts_with("refused User:ann Describe on Topic t: ") && !line.contains("--add"), "{line}");
        assert!(line.contains("principal=User:*, host=*, operation=ALL, permissionType=DENY"), "{line}");
    }
}
