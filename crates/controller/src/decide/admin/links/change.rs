use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{Link, LinkState, MetadataRecord, Mirror, NoteKind, Operation, Resource};
use raftsman_protocol::Str;
use raftsman_protocol::messages::alter_link::{AlterLinkResponse, AlterNote, AlteredTopic};
use raftsman_types::{Caller, ErrorCode, TopicId};

use crate::decide::admin::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, rejection};
use crate::decide::partitions::assignment::MAX_PARTITIONS_PER_REQUEST;

/// The maximum number of notes in a response, so that the response fits into a message between nodes.
const MAX_NOTES: usize = 10_000;

pub(super) fn invalid(message: impl Into<String>) -> RequestError {
    rejection(ErrorCode::InvalidRequest, message)
}

/// Collects the metadata records and the response while the controller handles one AlterLink request.
pub(super) struct LinkChange<'a> {
    pub call: &'a Call<'a>,
    pub draft: Draft,
    pub name: Arc<str>,
    pub link: Link,
    /// How many more partitions the request may create.
    pub partitions_left: usize,
    response: AlterLinkResponse,
}

impl<'a> LinkChange<'a> {
    pub fn new(call: &'a Call<'a>, name: &str, link: Link) -> LinkChange<'a> {
        let draft = Draft::new(call.context.image);
        let response = AlterLinkResponse::default();
        LinkChange { call, draft, name: name.into(), link, partitions_left: MAX_PARTITIONS_PER_REQUEST, response }
    }

    /// Returns the link or mirror epoch that follows `epoch`. The result is at least the next `MetadataImage::version`,
    /// so a link or topic that is recreated under the same name never repeats an epoch.
    pub fn epoch_after(&self, epoch: i64) -> i64 {
        (epoch + 1).max(self.draft.next_version() as i64)
    }

    pub fn store_link(&mut self) {
        if self.draft.image().links.get(&self.name).is_none_or(|stored| **stored != self.link) {
            self.link.epoch = self.epoch_after(self.link.epoch);
            self.push_link();
        }
    }

    pub fn push_link(&mut self) {
        self.draft.push(MetadataRecord::SetLink { name: self.name.clone(), link: Some(Arc::new(self.link.clone())) });
    }

    pub fn store_mirror(&mut self, topic_id: TopicId, mirror: Mirror) {
        if self.draft.image().mirrors.get(&topic_id).is_none_or(|stored| **stored != mirror) {
            self.draft.push(MetadataRecord::SetMirror { topic_id, mirror: Arc::new(mirror) });
        }
    }

    /// The initial state of a mirror topic: `Promoting` if the whole link is being promoted, otherwise `Following`.
    pub fn first_state(&self) -> LinkState {
        if self.link.state == LinkState::Promoting { LinkState::Promoting } else { LinkState::Following }
    }

    pub fn owner(&self) -> Caller {
        Caller { address: self.link.owner_address, ..Caller::of(self.link.owner.clone()) }
    }

    pub fn owner_may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        Call { caller: &self.owner(), ..*self.call }.permits(operation, resource)
    }

    /// Completes the promotion or failover of a whole link once all its mirror topics are writable. A promotion also
    /// requires `has_all_topics`: a final scan of the source cluster has reported all source topics to the controller.
    pub fn close_if_done(&mut self, has_all_topics: bool) {
        let closed = match self.link.state {
            LinkState::Promoting if has_all_topics => LinkState::Promoted,
            LinkState::FailingOver => LinkState::FailedOver,
            _ => return,
        };
        if self.draft.image().mirrors_of(self.link.id).iter().all(|(_, mirror)| mirror.state.is_writable()) {
            self.link.state = closed;
            self.store_link();
        }
    }

    pub fn note(&mut self, kind: NoteKind, subject: &str, message: String) {
        if self.response.notes.len() < MAX_NOTES {
            self.response.notes.push(AlterNote {
                kind: kind.name().into(),
                subject: Str::copy_from(subject),
                message: message.into(),
            });
        }
    }

    /// Adds the topics in `names` to the response, or all topics of the link if `names` is empty.
    pub fn report_topics(&mut self, names: &[Str]) {
        let names = BTreeSet::from_iter(names.iter().map(|name| &**name));
        for (topic, mirror) in self.draft.image().mirrors_of(self.link.id) {
            if names.is_empty() || names.contains(&*topic.name) {
                self.response.topics.push(AlteredTopic {
                    name: Str::copy_from(&topic.name),
                    partitions: topic.partitions.len() as i32,
                    state: if mirror.failures.is_empty() { mirror.state.name() } else { "failed" }.into(),
                    is_changed: self.call.context.image.mirrors.get(&topic.id) != Some(mirror),
                    common_ends: mirror.offsets.iter().map(|it| it.common_end).collect(),
                });
            }
        }
    }

    pub fn finish(self, validate_only: bool) -> Decision<AlterLinkResponse> {
        let mut decision = self.draft.finish(self.response);
        decision.response.is_changed = !decision.entries.is_empty();
        if validate_only {
            decision.entries.clear();
        }
        decision
    }
}
