//! `raftsman kafka-acls`: adds, removes and lists ACLs, with Kafka's flags and output.

mod arguments;
mod authorization;
mod execute;
mod terms;

use std::process::ExitCode;

pub use arguments::AclsArguments;
pub use authorization::Authorization;
pub use terms::known_acl;

use self::arguments::Action;
use raftsman_cli_support::failure::Failure;

pub fn run(arguments: &AclsArguments) -> Result<ExitCode, Failure> {
    arguments.connection.servers()?;
    let action = arguments.action()?;
    arguments.connection.run("admin", async |client| {
        let done = match &action {
            Action::Add(wanted) => execute::add(&client, wanted).await,
            Action::Remove(wanted) => execute::remove(&client, wanted, arguments.force).await,
            Action::List { patterns, principals } => execute::list(&client, patterns, principals).await,
        };
        done.map(|()| ExitCode::SUCCESS).map_err(execute::explained)
    })
}
