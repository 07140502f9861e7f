//! Reports failed-over topics from which this cluster has deleted records that the source still has.

use futures::future::join_all;
use raftsman_metadata::NoteKind;
use raftsman_protocol::messages::alter_link::SourceTopic;
use raftsman_protocol::messages::describe_links::LinkNote;

use crate::round::Round;
use crate::rules::account::Survey;
use crate::rules::positions::first_unexpired;
use crate::source::Source;

/// Turns the note of an otherwise complete topic into a problem if records were deleted, or if a log start offset is
/// unknown.
pub(crate) async fn report_deleted_records(
    round: &Round<'_>,
    source: &Source,
    survey: &Survey,
    notes: &mut [LinkNote],
) {
    for note in notes {
        if !note.is_problem
            && note.kind == NoteKind::FailedOver.name()
            && let Some(topic) = survey.topics.get(&note.subject)
        {
            note.is_problem = has_deleted_records(round, source, topic.clone()).await.unwrap_or(true);
        }
    }
}

async fn has_deleted_records(round: &Round<'_>, source: &Source, mut original: SourceTopic) -> Option<bool> {
    let (host, topic) = (&round.running.host, round.image.topic_by_name(&original.name)?);
    let (mirror, now) = (round.image.mirrors.get(&topic.id)?, host.replicas.wall_time());
    let mut requests = Vec::new();
    for index in 0..original.partitions {
        requests.push(host.cluster.log_start(topic.partitions.get(&index)?.leader?, original.name.clone(), index));
    }
    let starts: Vec<_> = join_all(requests).await.into_iter().collect::<Option<_>>()?;
    source.add_logs(&mut [&mut original], &|it| first_unexpired(it, now)).await.ok()?;
    let mut logs = (0..).zip(&original.logs).zip(starts);
    Some(logs.any(|((index, log), start)| start.min(log.end) > log.first_wanted.max(mirror.offsets_of(index).start)))
}
