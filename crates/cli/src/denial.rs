//! Tells a user who was denied which permission to ask for. Kafka's protocol has only an error code.

use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_client::Client;
use raftsman_metadata::{Operation, Resource, grant_advice};
use raftsman_types::shell_word;

/// What a command may be denied.
pub type Need<'a> = (Operation, Resource<'a>);

pub async fn explained<T>(client: &Client, needs: &[Need<'_>], outcome: Result<T, Failure>) -> Result<T, Failure> {
    let text = match &outcome {
        Err(failure) if !needs.is_empty() => failure.to_string(),
        _ => return outcome,
    };
    // Commands wrap the client's errors in their own messages.
    let lowercase = text.to_lowercase();
    if !["authorization_failed", "authorization failed", "not authorized"].iter().any(|words| lowercase.contains(words))
    {
        return outcome;
    }
    // Kafka does not tell the principal.
    let principal =
        client.describe_caller().await.map_or_else(|_| "User:NAME".to_owned(), |it| it.principal.to_string());
    Err(Failure::Message(format!("{text}\n{}", remedy(&principal, needs, &text))))
}

fn remedy(principal: &str, needs: &[Need<'_>], error: &str) -> String {
    let named =
        Vec::from_iter(needs.iter().copied().filter(|(_, resource)| error.contains(resource.rejection().name())));
    let lines = grant_advice(principal, if named.is_empty() { needs } else { &named });
    Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n")
}

/// One word for a POSIX shell.
pub fn quoted(word: &str) -> String {
    printable(&shell_word(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_remedy_names_the_denied_resource_and_can_be_pasted() {
        let needs = [(Operation::Read, Resource::Topic("orders")), (Operation::Read, Resource::Group("it's $HOME"))];
        let text = remedy("User:CN=a b", &needs, "joining: GROUP_AUTHORIZATION_FAILED");
        assert!(text.ends_with(r#"create 'User:CN=a b' --operation Read --group "it's "'$HOME'"#), "{text}");
        assert!(!text.contains("orders"), "{text}");
        assert_eq!(remedy("User:a", &needs, "Authorization failed.").lines().count(), 3);
    }
}
