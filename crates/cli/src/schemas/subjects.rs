//! `raftsman schemas delete` and `raftsman schemas compatibility`.

use clap::Args;
use raftsman_cli_support::dialog::confirm;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::schema_registry::{LATEST, RegistryClient};
use raftsman_schemas::registry::{Level, Subject};
use serde_json::json;

use super::remote::{subject, unless_missing, version};
use super::{Output, level};

/// The codes for a subject and a version that are soft-deleted already.
const SOFT_DELETED: [u64; 2] = [40404, 40406];

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_parser = subject)]
    subject: Subject,
    /// A version number, or latest. By default, all versions.
    #[arg(value_name = "VERSION", value_parser = version)]
    number: Option<i32>,
    /// Also forget the schema IDs and the compatibility level. Records that were written with them become unreadable.
    #[arg(long)]
    permanent: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

#[derive(Debug, Args)]
pub struct Compatibility {
    #[arg(value_parser = subject, required_unless_present = "default")]
    subject: Option<Subject>,
    /// The registry's default, instead of a subject's level.
    #[arg(long, conflicts_with = "subject")]
    default: bool,
    /// The new level: BACKWARD, FORWARD, FULL, their _TRANSITIVE variants, or NONE to accept every change.
    #[arg(long, value_name = "LEVEL", value_parser = level)]
    set: Option<Level>,
    /// Remove the subject's own level and other settings, so that the registry's defaults apply.
    #[arg(long, conflicts_with_all = ["set", "default"])]
    unset: bool,
}

pub async fn delete(client: &RegistryClient, arguments: &Delete, output: Output) -> Result<bool, Failure> {
    let Delete { subject, number, permanent, yes } = arguments;
    let mut number = *number;
    if number == Some(LATEST) {
        if *permanent {
            let why =
                "--permanent needs a version's number, because `latest` skips the versions that are deleted already";
            return Err(Failure::Usage(why.to_owned()));
        }
        let Some(numbers) = unless_missing(client.versions(subject).await)? else { return Ok(false) };
        number = numbers.into_iter().max().or(number);
    }
    let what = number.map_or_else(|| format!("subject {subject}"), |number| format!("version {number} of {subject}"));
    confirm(*yes, &format!("{}Delete {what}", if *permanent { "Its records become unreadable. " } else { "" }))?;
    // Registries delete a subject's settings with its last version, which would unprotect the versions that follow.
    let settings = if *permanent { None } else { client.own_settings(subject).await? };
    let mut outcome = client.delete(subject, number, false).await;
    if let Some(settings) = settings
        && client.own_settings(subject).await?.is_none()
    {
        client.set_settings(subject, Some(&settings)).await.map_err(|error| {
            Failure::Message(format!("{what} is deleted, but so are the subject's settings {settings}: {error}"))
        })?;
    }
    let is_soft_deleted =
        outcome.as_ref().err().is_none_or(|it| it.code().is_some_and(|code| SOFT_DELETED.contains(&code)));
    if is_soft_deleted {
        outcome = if *permanent { client.delete(subject, number, true).await } else { Ok(()) };
    }
    if unless_missing(outcome)?.is_none() {
        return Ok(false);
    }
    match output.json {
        true => say!(
            "{}",
            Output::json_line(&json!({ "subject": subject.as_str(), "version": number, "result": "deleted" }))
        ),
        false => say!("Deleted {what}."),
    }
    Ok(true)
}

pub async fn compatibility(
    client: &RegistryClient,
    arguments: &Compatibility,
    output: Output,
) -> Result<bool, Failure> {
    let subject = arguments.subject.as_ref();
    if let Some(subject) = subject
        && client.versions(subject).await.is_err_and(|error| error.is_missing())
    {
        complain!("WARN {subject} has no versions; see `raftsman schemas list`");
    }
    let mut level = client.compatibility(subject).await?;
    if let Some(new) = arguments.set {
        client.set_compatibility(subject, new.name()).await?;
        complain!("The level was {level}.");
        level = new.name().to_owned();
    } else if let Some(subject) = subject.filter(|_| arguments.unset)
        && client.own_settings(subject).await?.is_some()
    {
        client.set_settings(subject, None).await?;
        complain!("The level was {level}.");
        level = client.compatibility(Some(subject)).await?;
    }
    match output.json {
        true => {
            say!("{}", Output::json_line(&json!({ "subject": subject.map(Subject::as_str), "compatibility": level })))
        }
        false => say!("{level}"),
    }
    Ok(true)
}
