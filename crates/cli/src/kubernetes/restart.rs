//! `raftsman kubernetes rollout`: deletes the outdated pods of StatefulSets with the update strategy `OnDelete`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{complain, say};
use raftsman_types::listed;
use serde_json::Value;

use super::api;
use super::layout::Layout;
use super::rollout::{State, Step, Target, is_override_current, next_step};

const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub struct RolloutArguments {
    #[command(flatten)]
    layout: Layout,
    /// The number of brokers.
    #[arg(long, value_name = "NUMBER")]
    replicas: i32,
    #[command(flatten)]
    target: Target,
    /// Update the pods of a degraded cluster, with the token that the upgrade was accepted with.
    #[arg(long, value_name = "TOKEN")]
    allow_degraded: Option<String>,
    /// A file that exists while no rollout is in progress.
    #[arg(long, value_name = "FILE")]
    ready_file: PathBuf,
}

struct Rollout<'a> {
    arguments: &'a RolloutArguments,
    /// The generations of the StatefulSets whose rollout has ended.
    finished: Vec<Value>,
    /// Decided once, so that an override applies to no later rollout.
    is_forced: Option<bool>,
    has_replaced_down_pods: bool,
    reported: String,
}

/// Runs until the pod ends.
pub async fn run(arguments: &RolloutArguments) -> Result<(), Failure> {
    let mut rollout = Rollout {
        arguments,
        finished: Vec::new(),
        is_forced: None,
        has_replaced_down_pods: false,
        reported: String::new(),
    };
    loop {
        if let Err(failure) = rollout.advance().await {
            complain!("WARN {failure}; trying again");
        }
        tokio::time::sleep(PAUSE).await;
    }
}

impl Rollout<'_> {
    async fn advance(&mut self) -> Result<(), Failure> {
        let RolloutArguments { layout, replicas, target, allow_degraded, ready_file } = self.arguments;
        let mut generations = Vec::new();
        for is_dedicated in [false].into_iter().chain(layout.dedicated_controllers.then_some(true)) {
            let set = target.stateful_set(&layout.set_name(is_dedicated)).await?.unwrap_or_default();
            generations.push(set["metadata"]["generation"].clone());
        }
        if generations == self.finished {
            return Ok(());
        }
        if ready_file.exists() {
            std::fs::remove_file(ready_file).map_err(Failure::system("cannot delete the ready file"))?;
        }
        let sets = target.read(layout, *replicas).await?;
        // Another template belongs to the pod that an upgrade starts in place of this one. And until its controller
        // has seen the template, a StatefulSet would create the same pod again.
        if sets.len() < generations.len() || !sets.iter().all(|set| set.is_updated && set.is_observed()) {
            self.report("Waiting for the StatefulSet to be updated.".to_owned());
            return Ok(());
        }
        let is_forced = *self.is_forced.get_or_insert_with(|| {
            let is_degraded = sets.iter().flat_map(|set| &set.pods).any(|pod| pod.state != State::Ready);
            is_degraded && allow_degraded.as_ref().is_some_and(|token| is_override_current(token, &sets))
        });
        if is_forced && !self.has_replaced_down_pods {
            // They serve nobody, and the other pods may need a majority of them to become ready.
            for pod in sets.iter().flat_map(|set| &set.pods).filter(|pod| pod.must_restart && pod.state == State::Down)
            {
                say!("Replacing pod {}, which is down.", pod.name);
                api::delete(&target.pod_path(&pod.name)).await?;
            }
            self.has_replaced_down_pods = true;
            return Ok(());
        }
        match next_step(&sets, is_forced) {
            Step::Restart(pod) => {
                self.report(format!("Restarting pod {}.", pod.name));
                api::delete(&target.pod_path(&pod.name)).await?;
            }
            Step::WaitFor(pods) => {
                self.report(format!(
                    "Waiting until these pods are ready: {}",
                    listed(pods.iter().map(|it| &it.name), 10)
                ));
            }
            Step::Done => {
                std::fs::write(ready_file, "").map_err(Failure::system("cannot write the ready file"))?;
                (self.finished, self.is_forced) = (generations, Some(false));
                self.report("All pods are up to date and ready.".to_owned());
            }
        }
        Ok(())
    }

    fn report(&mut self, line: String) {
        if line != self.reported {
            say!("{line}");
            self.reported = line;
        }
    }
}
