//! The findings of DescribeIntegrity, from which `raftsman health` of release 0.5.0 learns the conditions of queues.

use raftsman_conditions::table::QUEUE_BLOCKED;
use raftsman_env::task::spawn_blocking;
use raftsman_protocol::messages::describe_integrity::DescribedFinding;

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::conditions::queues::of_queues;

/// The maximum number of findings of each severity that a response spells out.
const MAX_LISTED: usize = 10;

pub(super) async fn describe(ctx: &Context) -> Result<Vec<DescribedFinding>, CloseReason> {
    let state = ctx.state.clone();
    let collecting = spawn_blocking(move || of_queues(&state));
    let mut findings =
        collecting.await.map_err(|error| CloseReason::because(format!("cannot check the partitions: {error}")))?;
    findings.sort_by(|a, b| a.message.cmp(&b.message));
    let mut described = Vec::new();
    for blocks_queue in [true, false] {
        let all = findings.iter().filter(|finding| (*finding.kind == QUEUE_BLOCKED) == blocks_queue);
        let visible = all
            .clone()
            .filter(|it| it.topics.iter().all(|name| ctx.permits(Operation::Describe, Resource::Topic(name))));
        let mut messages = Vec::from_iter(visible.take(MAX_LISTED).map(|finding| finding.message.clone()));
        let omitted = all.count() - messages.len();
        if omitted > 0 {
            let node = ctx.state.config.node_id;
            messages.push(format!("{omitted} findings of node {node} are omitted, or need Describe on their topics"));
        }
        described
            .extend(messages.into_iter().map(|message| DescribedFinding { blocks_queue, message: message.into() }));
    }
    Ok(described)
}
