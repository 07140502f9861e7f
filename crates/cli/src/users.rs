//! `raftsman users`: users with SCRAM passwords.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_changes::principals::{check_user_deletion, new_user_name, user_name};
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::{Format, confirm, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::{complain, count, say};
use raftsman_cli_support::private_file::read_password;
use raftsman_client::{Client, QuotaFilter};
use raftsman_metadata::{Operation, Resource};
use raftsman_sasl::SCRAM_ITERATIONS;
use raftsman_types::{ErrorCode, ScramMechanism};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;

use crate::acls::acls_of;
use crate::denial::{explained, quoted};

const PASSWORD_CHARS: usize = 28;

#[derive(Debug, Args)]
#[command(after_help = "A user has no permissions until `raftsman acls create` grants some.

Examples:
  raftsman users create billing
  raftsman users create billing --password-file secret.txt
  raftsman profile create billing --command-config admin.properties --user billing --password-file secret.txt
  raftsman users delete billing")]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the users that have a SCRAM password.
    #[command(alias = "ls")]
    List,
    /// Create a user for SCRAM-SHA-256 and SCRAM-SHA-512, and print its generated password.
    Create(Password),
    /// Replace a user's password.
    SetPassword(Password),
    /// Delete a user's password and delegation tokens, and close its connections. Its ACLs stay.
    Delete {
        #[arg(value_parser = user_name)]
        user: String,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
struct Password {
    #[arg(value_parser = user_name)]
    user: String,
    /// Read the password from this file, or from standard input for -, instead of generating one.
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

pub fn run(Arguments { action, format, cluster }: &Arguments) -> Result<ExitCode, Failure> {
    let target = cluster.resolve()?;
    block_on(async {
        let client = &target.admin_for(matches!(action, Action::List)).await?;
        let servers = target.connection.bootstrap_server()?;
        let (operation, outcome) = match action {
            Action::List => (Operation::Describe, list(client, *format).await),
            Action::Create(password) => (Operation::Alter, set(client, password, true, *format).await),
            Action::SetPassword(password) => (Operation::Alter, set(client, password, false, *format).await),
            Action::Delete { user, yes } => (Operation::Alter, delete(client, user, *yes, servers, *format).await),
        };
        explained(client, &[(operation, Resource::Cluster)], outcome).await.map(|()| ExitCode::SUCCESS)
    })
}

async fn list(client: &Client, format: Format) -> Result<(), Failure> {
    let mut rows = Vec::new();
    for (user, credentials) in client.describe_scram(&[]).await? {
        let mechanisms = credentials?.into_iter().filter_map(|it| ScramMechanism::from_code(it.mechanism));
        rows.push(json!({ "user": user, "mechanisms": Vec::from_iter(mechanisms.map(ScramMechanism::name)) }));
    }
    format.rows(&["USER", "MECHANISMS"], &rows);
    Ok(())
}

fn missing(user: &str) -> Failure {
    Failure::Message(format!("there is no user {}; see `raftsman users list`", printable(user)))
}

async fn set(client: &Client, arguments: &Password, is_new: bool, format: Format) -> Result<(), Failure> {
    let user = &arguments.user;
    if is_new {
        new_user_name(user).map_err(|why| Failure::Usage(why.to_owned()))?;
    }
    let given = arguments.password_file.as_deref().map(read_password).transpose()?;
    let existing = client.scram_of(user).await?;
    match (is_new, existing.is_empty()) {
        (true, false) => {
            let user = quoted(user);
            return Err(Failure::Message(format!("user {user} exists; see `raftsman users set-password {user}`")));
        }
        (false, true) => return Err(missing(user)),
        _ => {}
    }
    let generated = given.is_none().then(|| Alphanumeric.sample_string(&mut rand::rng(), PASSWORD_CHARS));
    let password = given.as_deref().or(generated.as_deref()).unwrap_or_default();
    // Kafka takes one mechanism per request.
    for mechanism in ScramMechanism::ALL {
        let before = existing.iter().find(|it| it.mechanism == mechanism as i8).map(|it| it.iterations.unsigned_abs());
        if let Some(iterations) = before.or(is_new.then_some(*SCRAM_ITERATIONS.start())) {
            client.set_scram(user, mechanism, password, iterations).await?;
        }
    }
    let verb = if is_new { "Created" } else { "Altered" };
    if format.json {
        say!("{}", Format::json_line(&json!({ "user": user, "result": verb.to_lowercase(), "password": generated })));
    } else if let Some(password) = generated {
        // Standard output has only the password, so that it can be saved as a password file.
        complain!("{verb} user {}. Its password is shown only now:", printable(user));
        say!("{password}");
    } else {
        format.done(verb, "user", &printable(user));
    }
    Ok(())
}

async fn delete(client: &Client, user: &str, is_confirmed: bool, servers: &str, format: Format) -> Result<(), Failure> {
    let existing = client.scram_of(user).await?;
    if existing.is_empty() {
        return Err(missing(user));
    }
    let principal = format!("User:{user}");
    match client.describe_caller().await {
        // Kafka does not tell a client its principal.
        Err(error) if error.code() == Some(ErrorCode::UnsupportedVersion) => {}
        caller => check_user_deletion(user, &caller?.principal)?,
    }
    confirm(is_confirmed, &format!("Delete user {} from {servers}", printable(user)))?;
    for mechanism in existing.iter().filter_map(|it| ScramMechanism::from_code(it.mechanism)) {
        client.delete_scram(user, mechanism).await?;
    }
    format.done("Deleted", "user", user);
    // A cluster without an authorizer rejects the request.
    if let Some(acls) = acls_of(client, Some(&principal)).await.ok().filter(|acls| !acls.is_empty()) {
        let remedy = format!("raftsman acls delete {} --all", quoted(&principal));
        complain!("WARN a new user of this name would get its {}; see `{remedy}`", count(acls.len(), "ACL"));
    }
    if client.describe_quotas(&[("user", QuotaFilter::Named(user.to_owned()))]).await.is_ok_and(|it| !it.is_empty()) {
        complain!("Its quotas are kept. `raftsman kafka-configs` deletes them.");
    }
    Ok(())
}
