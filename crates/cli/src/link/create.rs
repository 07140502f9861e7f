use std::path::Path;

use raftsman_cli_support::dialog::confirm;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::say;
use raftsman_client::link_status::{DescribedLink, is_writable};
use raftsman_client::{Client, Redaction};
use raftsman_metadata::LinkAction;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkProperty};
use raftsman_schemas::registry::TOPIC as SCHEMAS_TOPIC;

use super::arguments::{Create, Target};
use super::describe::{DRY_RUN, print_changes};
use super::source_config::source_properties;

pub async fn run(client: &Client, arguments: &Create) -> Result<(), Failure> {
    let name = &arguments.target.name;
    let (properties, redaction) = link_properties(arguments.source_config.as_deref())?;
    let mut request = AlterLinkRequest {
        bootstrap_servers: arguments.from.clone().into(),
        properties,
        topic_pattern: arguments.topics.clone().unwrap_or_default().into(),
        group_pattern: arguments.groups.clone().unwrap_or_default().into(),
        excluded_topics: arguments.exclude_topics.clone().unwrap_or_default().into(),
        excluded_groups: arguments.exclude_groups.clone().unwrap_or_default().into(),
        skips_schemas: arguments.no_schemas,
        start_at_ms: arguments.start_at,
        copies_acls: arguments.acls,
        copies_quotas: arguments.quotas,
        force: arguments.into_open_cluster,
        bytes_per_second: arguments.throttle.unwrap_or(0),
        ..arguments.target.request(LinkAction::Create)
    };
    let existing = client.describe_links(Some(name)).await?.pop();
    if let Some(link) = &existing {
        if !arguments.replace {
            keep_omitted_options(link, &mut request);
        }
        confirm_scope(link, &request, arguments.yes)?;
    }
    let response = client.alter_link(&request).await.map_err(|error| redacted(error.into(), &redaction))?;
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
    if let Some(link) = existing.filter(|link| link.state == "paused" || is_writable(&link.state)) {
        let remedy = match &*link.state {
            "paused" => "resume it",
            _ => "delete it and create it again. Use `rewind` only after a drill: it removes the records written here",
        };
        say!("Note: link {name} is {}. To mirror new topics, {remedy}.", link.state);
    }
    Ok(())
}

pub async fn update(client: &Client, target: &Target, source_config: &Path) -> Result<(), Failure> {
    let (properties, redaction) = link_properties(Some(source_config))?;
    let request = AlterLinkRequest { properties, ..target.request(LinkAction::Update) };
    super::change(client, request, "updated").await.map_err(|failure| redacted(failure, &redaction))
}

fn link_properties(file: Option<&Path>) -> Result<(Vec<LinkProperty>, Redaction), Failure> {
    let (properties, redaction) = source_properties(file)?;
    let properties = properties.into_iter().map(|(key, value)| LinkProperty { key: key.into(), value: value.into() });
    Ok((properties.collect(), redaction))
}

/// Brokers cannot tell which values were resolved on this machine, and may quote them.
fn redacted(failure: Failure, redaction: &Redaction) -> Failure {
    let message = redaction.apply(&failure.to_string());
    if message == failure.to_string() { failure } else { Failure::Message(message) }
}

fn keep_omitted_options(link: &DescribedLink, request: &mut AlterLinkRequest) {
    for (pattern, before) in [
        (&mut request.topic_pattern, &link.topic_pattern),
        (&mut request.group_pattern, &link.group_pattern),
        (&mut request.excluded_topics, &link.excluded_topics),
        (&mut request.excluded_groups, &link.excluded_groups),
    ] {
        if pattern.is_empty() {
            pattern.clone_from(before);
        }
    }
    if request.bytes_per_second == 0 {
        request.bytes_per_second = link.bytes_per_second;
    }
    request.copies_acls |= link.copies_acls;
    request.copies_quotas |= link.copies_quotas;
    request.skips_schemas |= link.skips_schemas;
}

/// Prints the options that the command changes, and asks for confirmation if it removes one.
fn confirm_scope(link: &DescribedLink, request: &AlterLinkRequest, is_confirmed: bool) -> Result<(), Failure> {
    let patterns = [
        ("--topics", &link.topic_pattern, &request.topic_pattern),
        ("--groups", &link.group_pattern, &request.group_pattern),
        ("--exclude-topics", &link.excluded_topics, &request.excluded_topics),
        ("--exclude-groups", &link.excluded_groups, &request.excluded_groups),
    ];
    let mut is_widened = false;
    for (flag, before, after) in patterns.iter().filter(|(_, before, after)| !before.is_empty() && before != after) {
        say!("Note: this command replaces {flag} '{before}'.");
        is_widened |= after.is_empty();
    }
    let throttle = format!("--throttle {}", link.bytes_per_second);
    let options = [
        (throttle.as_str(), link.bytes_per_second > 0, request.bytes_per_second > 0),
        ("--acls", link.copies_acls, request.copies_acls),
        ("--quotas", link.copies_quotas, request.copies_quotas),
        ("--no-schemas", link.skips_schemas, request.skips_schemas),
    ];
    let dropped = Vec::from_iter(options.iter().filter(|(_, before, after)| *before && !after).map(|(flag, ..)| *flag));
    if !dropped.is_empty() {
        say!("Warning: this command removes {}. Repeat the options that the link should keep.", dropped.join(", "));
    }
    if is_widened {
        say!(
            "Warning: an omitted pattern no longer limits the link. `raftsman link update` changes only the credentials."
        );
    } else if dropped.is_empty() {
        return Ok(());
    }
    confirm(is_confirmed || request.validate_only, &format!("Replace all options of link {}", link.name))
}
