use std::sync::Arc;

use raftsman_metadata::LinkState::{FailedOver, Following, Paused, Promoted, Promoting};
use raftsman_metadata::{DeletedMirror, Link, LinkSettings, LinkState, MetadataImage, NoteKind, features};
use raftsman_protocol::messages::alter_link::SourceTopic;
use raftsman_types::{Offset, Principal, TopicId, Uuid};

use super::account::{Account, SourceEnds, Survey};
use super::note;
use super::topics::Selection;

const COPIED: Uuid = Uuid([1; 16]);
const RECREATED: Uuid = Uuid([2; 16]);

pub fn link(state: LinkState) -> Link {
    Link {
        id: Uuid([7; 16]),
        epoch: 1,
        state,
        source_cluster_id: "source".into(),
        owner: Principal::Node,
        owner_address: None,
        settings: LinkSettings::default(),
        moved_offsets: Vec::new(),
        grown_topics: Default::default(),
    }
}

/// The notes about one source topic, with `!` for a problem. The link has promoted `moved` and failed over
/// `drilled` at offset 5, and has seen `grown` grow.
fn account_of(state: LinkState, name: &'static str, topic_id: Uuid, ends: Result<&[Offset], NoteKind>) -> String {
    let grown_topics = [("grown".to_owned(), 90)].into_iter().filter(|(topic, _)| topic == name).collect();
    let link = Link { grown_topics, ..link(state) };
    let mut image = MetadataImage::default();
    image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 4);
    for (topic, is_failed_over) in [("moved", false), ("drilled", true)] {
        let copy = DeletedMirror { source_topic_id: TopicId(COPIED), ends: vec![5], is_failed_over };
        image.deleted_mirrors.insert((link.id, topic.into()), Arc::new(copy));
    }
    let (mut survey, mut source_ends, mut notes) = (Survey::default(), SourceEnds::new(), Vec::new());
    survey.topic_ids.insert(name.into(), Some(TopicId(topic_id)));
    match ends {
        Ok(ends) => {
            survey.topics.insert(name.into(), SourceTopic { name: name.into(), topic_id, ..Default::default() });
            source_ends.extend((!ends.is_empty()).then(|| (name.into(), Ok(ends.to_vec()))));
        }
        Err(kind) => notes.push(note(kind, name, "unreadable")),
    }
    let selection = Selection::of(&link.settings).unwrap();
    Account::of(&image, "east", &link, &selection).complete(&image, &survey, &source_ends, &mut notes);
    Vec::from_iter(notes.iter().map(|it| format!("{}{}", it.kind, if it.is_problem { "!" } else { "" }))).join(" ")
}

#[test]
fn every_source_topic_is_accounted_for() {
    for (state, name, topic_id, ends, expected) in [
        (Following, "new", COPIED, Ok(&[0][..]), "topic!"),
        (Following, "new", COPIED, Err(NoteKind::Permission), "permission!"),
        (Paused, "new", COPIED, Ok(&[9]), "topic!"),
        (Following, "drilled", COPIED, Ok(&[5]), "failed-over! deleted"),
        (Promoting, "drilled", COPIED, Ok(&[5]), "failed-over! deleted"),
        (Promoting, "moved", COPIED, Ok(&[5]), "deleted"),
        (FailedOver, "drilled", COPIED, Ok(&[5]), "deleted"),
        (Promoted, "grown", RECREATED, Ok(&[0]), "source-grew!"),
        (Promoted, "grown", COPIED, Ok(&[95]), "source-grew!"),
        (Promoted, "new", COPIED, Ok(&[0]), ""),
        (Promoted, "new", COPIED, Ok(&[0, 1]), "source-grew!"),
        (Following, "moved", COPIED, Ok(&[5]), "deleted"),
        (Following, "moved", COPIED, Ok(&[6]), "source-grew! deleted"),
        (Promoted, "moved", COPIED, Ok(&[4, 1]), "source-grew! deleted"),
        (FailedOver, "moved", COPIED, Ok(&[6]), "source-grew deleted"),
        (Following, "moved", COPIED, Ok(&[]), "unchecked! deleted"),
        (Promoted, "moved", COPIED, Ok(&[]), "unchecked deleted"),
        (Following, "moved", COPIED, Err(NoteKind::Permission), "unchecked"),
        (Following, "moved", COPIED, Err(NoteKind::Topic), "unchecked!"),
        (Following, "moved", RECREATED, Ok(&[1]), "topic!"),
        (Promoted, "moved", RECREATED, Ok(&[1]), "source-grew!"),
    ] {
        assert_eq!(account_of(state, name, topic_id, ends), expected, "{state:?} {name} {ends:?}");
    }
}
