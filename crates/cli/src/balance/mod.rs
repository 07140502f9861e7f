//! `raftsman balance`: spreads replicas evenly over the brokers, or drains brokers for
//! decommissioning. It uses requests that Apache Kafka's brokers serve, too.
//!
//! Reading order: `arguments`, `survey` (what the cluster looks like), `tables` (what is shown),
//! `execute`, which uses `drain`, `limits`, `progress` and `interrupt`. The crate `balancer`
//! decides what moves.

mod arguments;
mod drain;
mod execute;
mod interrupt;
mod limits;
mod progress;
mod survey;
mod tables;
mod undo_log;

use std::collections::BTreeMap;
use std::process::ExitCode;

use arguments::Action;
pub use arguments::BalanceArguments;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::say;
use raftsman_kafka_tools::reassign_partitions::plan::to_json;
use survey::ClusterSnapshot;

/// Runs the command.
pub fn run(arguments: &BalanceArguments) -> Result<ExitCode, Failure> {
    let action = arguments.action()?;
    let connection = arguments.target.resolve()?.connection;
    connection.run("raftsman-balance", async |client| match action {
        Action::Cancel => execute::cancel(&client, connection.bootstrap_server()?).await,
        Action::Execute => execute::execute(&client, arguments, connection.bootstrap_server()?).await,
        Action::WriteJson => {
            let survey = ClusterSnapshot::take(&client, arguments).await?;
            let planned = survey.plan();
            if planned.moves.is_empty() {
                // Kafka's tool rejects an empty list of partitions, and a file without the list would confuse the user.
                return Err(Failure::Message("Nothing has to move, so there is no file to write.".to_owned()));
            }
            say!("{}", to_json(&survey.reassignment(&planned), &BTreeMap::new()));
            Ok(ExitCode::SUCCESS)
        }
        Action::Show => {
            let survey = ClusterSnapshot::take(&client, arguments).await?;
            let planned = survey.plan();
            tables::show(&survey, &planned);
            drain::warn_of_votes(&client, &arguments.drain, connection.bootstrap_server()?).await;
            if !planned.moves.is_empty() || !survey.obsolete.is_empty() {
                say!("\nNothing has moved yet: --execute does it, --throttle limits how fast.");
            }
            Ok(ExitCode::SUCCESS)
        }
    })
}
