//! The findings of DescribeIntegrity about queues, and about retention that a future timestamp holds up.

use raftsman_metadata::TopicImage;
use raftsman_protocol::messages::describe_integrity::DescribedFinding;
use raftsman_replica::RetentionHold;
use raftsman_types::{size, span};

use crate::api::authorize::{Operation, Resource};
use crate::api::{CloseReason, Context};
use crate::share::Finding;

/// The maximum number of findings of each severity that a response spells out.
const MAX_LISTED: usize = 10;

pub(super) async fn describe(ctx: &Context) -> Result<Vec<DescribedFinding>, CloseReason> {
    let loading = ctx.state.share.wait_for_stored_states().await;
    let state = ctx.state.clone();
    // A replica can be locked while it writes.
    let collecting = tokio::task::spawn_blocking(move || {
        let endangered = state.share.endangered_jobs(state.config.node_id, &state.config.raw);
        ([state.share.findings(), endangered].concat(), state.replicas.retention_holds())
    });
    let (mut findings, holds) =
        collecting.await.map_err(|error| CloseReason::because(format!("cannot check the partitions: {error}")))?;
    findings.extend(loading);
    let image = ctx.state.metadata.load();
    findings.extend(
        holds.into_iter().filter_map(|(at, hold)| Some(of_hold(image.topic(at.topic_id)?, at.partition, hold))),
    );
    findings.sort_by_key(|finding| finding.message.clone());
    findings.dedup();
    let mut described = Vec::new();
    for blocks_queue in [true, false] {
        let all = findings.iter().filter(|finding| finding.blocks_queue == blocks_queue);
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

fn of_hold(
    topic: &TopicImage,
    partition: i32,
    RetentionHold { ahead_ms, start, end, bytes }: RetentionHold,
) -> Finding {
    let message = format!(
        "a timestamp {} in the future keeps {} of {}-{partition} beyond retention.ms, from offset {start} on. Keep \
         distant jobs in a separate topic, and lower message.timestamp.after.max.ms. To free the space now, run \
         kafka-delete-records with offset {end}, which also deletes the jobs that are scheduled below that offset",
        span(ahead_ms),
        size(bytes),
        topic.name
    );
    Finding { blocks_queue: false, topics: vec![topic.name.clone()], message }
}
