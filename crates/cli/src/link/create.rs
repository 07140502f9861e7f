use raftsman_client::Client;
use raftsman_client::link_status::is_writable;
use raftsman_metadata::LinkAction;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkProperty};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;
use raftsman_tools::failure::Failure;
use raftsman_tools::output::say;

use super::arguments::Create;
use super::describe::{DRY_RUN, print_changes};
use super::source_config::source_properties;

pub async fn run(client: &Client, arguments: &Create) -> Result<(), Failure> {
    let name = &arguments.target.name;
    let properties = source_properties(arguments.source_config.as_deref())?.into_iter();
    let request = AlterLinkRequest {
        bootstrap_servers: arguments.from.clone().into(),
        properties: properties.map(|(key, value)| LinkProperty { key: key.into(), value: value.into() }).collect(),
        topic_pattern: arguments.topics.clone().unwrap_or_default().into(),
        group_pattern: arguments.groups.clone().unwrap_or_default().into(),
        excluded_topics: arguments.exclude_topics.clone().unwrap_or_default().into(),
        excluded_groups: arguments.exclude_groups.clone().unwrap_or_default().into(),
        skips_schemas: arguments.no_schemas,
        start_at_ms: arguments.start_at,
        copies_acls: arguments.acls,
        copies_quotas: arguments.quotas,
        bytes_per_second: arguments.throttle.unwrap_or(0),
        ..arguments.target.request(LinkAction::Create)
    };
    let existing = client.describe_links(Some(name)).await?.pop();
    let response = client.alter_link(&request).await?;
    print_changes(&response);
    if arguments.start_at != 0 {
        say!("Note: --start-at applies only to the topics that this command creates, and not to compacted topics.");
    }
    if response.topics.iter().all(|topic| topic.name == SCHEMAS_TOPIC) {
        say!(
            "Note: there is no topic to mirror yet. --topics must match whole names, as in 'orders|billing-.*'. \
             The source hides topics on which the link's user has no permission."
        );
    }
    match (response.is_changed, request.validate_only) {
        (false, _) => say!("Link {name} already exists with these options."),
        (true, true) => say!("Link {name} would mirror {}. {DRY_RUN}", arguments.from),
        (true, false) if existing.is_some() => say!("Link {name} has the new options."),
        (true, false) => say!("Link {name} mirrors {}. `raftsman link describe` shows its lag.", arguments.from),
    }
    if let Some(link) = &existing {
        let exclusions = [
            ("--exclude-topics", &link.excluded_topics, &request.excluded_topics),
            ("--exclude-groups", &link.excluded_groups, &request.excluded_groups),
        ];
        for (flag, before, _) in exclusions.iter().filter(|(_, before, after)| !before.is_empty() && before != after) {
            say!("Note: this command replaces {flag} '{before}'.");
        }
    }
    if let Some(link) = existing.filter(|link| link.state == "paused" || is_writable(&link.state)) {
        let remedy = if link.state == "paused" { "resume it" } else { "rewind it, or delete it and create it again" };
        say!("Note: link {name} is {}. To mirror new topics, {remedy}.", link.state);
    }
    Ok(())
}
