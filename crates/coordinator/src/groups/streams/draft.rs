use std::borrow::Cow;
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_metadata::features::RAFTSMAN_METADATA_VERSION;
use raftsman_protocol::Str;
use raftsman_protocol::messages::streams_group_records::{
    LastAssignmentConfig, StreamsGroupMetadataValue, StreamsGroupTargetAssignmentMetadataValue,
};
use raftsman_types::WallTime;

use super::assignor::{Candidate, assign};
use super::progress::Progress;
use super::reconcile;
use super::reconcile::Goal;
use super::survey::Survey;
use super::topology::TaskPlan;
use crate::groups::Record;
use crate::groups::consumer::DecisionInputs;
use crate::groups::state::streams::{Change, Current, StreamsGroup, Task, Tasks};

/// The keys under which Kafka's group records store the settings that an assignment depends on.
const STANDBY_REPLICAS: &str = "num.standby.replicas";
const RACK_AWARE_TAGS: &str = "rack.aware.assignment.tags";

/// A working copy of a streams group while one event is handled. `records` holds its changes, for the caller to write.
#[derive(Debug)]
pub(in crate::groups) struct Draft<'a> {
    pub id: Str,
    pub group: Cow<'a, StreamsGroup>,
    pub records: Vec<Record>,
    /// Whether member states are numbered from 1, as in Kafka. Earlier Raftsman releases numbered them from 0. If
    /// false, each member keeps the numbering of its last record.
    writes_kafkas_numbers: bool,
}

impl<'a> Draft<'a> {
    /// Starts a draft of a group, which may not exist yet.
    pub fn of(id: &Str, group: Option<&'a StreamsGroup>) -> Draft<'a> {
        let group = group.map_or_else(|| Cow::Owned(StreamsGroup::default()), Cow::Borrowed);
        Draft { id: id.detached(), group, records: Vec::new(), writes_kafkas_numbers: false }
    }

    /// Chooses the numbers that represent member states in the draft's records. Earlier Raftsman releases number the
    /// states differently from Kafka. Kafka's numbers are used only if the cluster cannot have a broker of such a
    /// release, because that broker would misread them and could give an active task to two members.
    pub(super) fn in_cluster(self, image: &MetadataImage) -> Draft<'a> {
        let writes_kafkas_numbers = image.origin.is_some() || image.feature_level(RAFTSMAN_METADATA_VERSION) >= 1;
        Draft { writes_kafkas_numbers, ..self }
    }

    pub(super) fn write(&mut self, change: Change) {
        self.group.to_mut().replay(&change);
        self.records.push(Record::Streams { group: self.id.clone(), change });
    }

    /// Removes a member. Its tasks go to the remaining members with the next target assignment.
    pub(super) fn remove(&mut self, member_id: &Str) {
        self.remove_records(member_id);
        self.bump_epoch();
    }

    pub(super) fn bump_epoch(&mut self) {
        let last = self.group.epoch.clone().unwrap_or_default();
        self.write(Change::Epoch(Some(StreamsGroupMetadataValue { epoch: last.epoch + 1, ..last })));
    }

    pub(super) fn remove_records(&mut self, member_id: &Str) {
        self.write(Change::Current(member_id.clone(), None));
        self.write(Change::Target(member_id.clone(), None));
        self.write(Change::Member(member_id.clone(), None));
    }

    /// Writes tombstones for all records of the streams group.
    pub fn dissolve(&mut self) {
        let members: Vec<Str> = self.group.members().map(|(id, _)| id.clone()).collect();
        members.iter().for_each(|id| self.remove_records(id));
        self.write(Change::AssignmentEpoch(None));
        self.write(Change::Topology(None));
        self.write(Change::Epoch(None));
    }

    /// Bumps the group epoch if members, topics or settings have changed since the current epoch began.
    pub(super) fn follow(&mut self, view: DecisionInputs<'_>, has_changed: bool, survey: &Survey) {
        let topology_epoch = self.group.topology.as_ref().map_or(-1, |topology| topology.epoch);
        let standbys = view.config.streams.standbys(view.image, &self.id);
        let setting = |key: &'static str, value: String| LastAssignmentConfig { key: key.into(), value: value.into() };
        let mut settings = vec![setting(STANDBY_REPLICAS, standbys.count.to_string())];
        if !standbys.spread_over.is_empty() {
            settings.push(setting(RACK_AWARE_TAGS, standbys.spread_over.join(",")));
        }
        let last = self.group.epoch.as_ref();
        let next = StreamsGroupMetadataValue {
            epoch: last.map_or(self.group.epoch(), |last| last.epoch),
            metadata_hash: survey.metadata_hash,
            validated_topology_epoch: if survey.plan.is_ok() { topology_epoch } else { -1 },
            last_assignment_configs: Some(settings),
            ..last.cloned().unwrap_or_default()
        };
        let warms_too_many = self.group.epoch() == self.group.assignment_epoch()
            && self.group.totals().warmups > view.config.streams.warmups(view.image, &self.id);
        if has_changed || warms_too_many || last != Some(&next) {
            self.write(Change::Epoch(Some(StreamsGroupMetadataValue { epoch: next.epoch + 1, ..next })));
        }
    }

    /// Computes the target assignment of the group's epoch. If `plan` is `None`, no tasks are assigned.
    pub(super) fn assign<'s>(
        &mut self,
        view: DecisionInputs<'_>,
        plan: Option<&TaskPlan>,
        progress_of: &dyn Fn(&Str) -> Option<&'s Progress>,
    ) {
        let nothing = TaskPlan::new();
        let standbys = view.config.streams.standbys(view.image, &self.id);
        let acceptable_lag = view.config.streams.acceptable_recovery_lag(view.image, &self.id);
        let members = self.group.members().map(|(id, member)| Candidate {
            id,
            process_id: member.process_id(),
            target: member.target.as_deref(),
            states: progress_of(id).map(|progress| progress.reached.as_slice()).unwrap_or_default(),
            caught_up: progress_of(id).map(|progress| progress.caught_up(acceptable_lag)).unwrap_or_default(),
            // After a failover, the new coordinator has not received any lag reports yet. A member with warm-up tasks
            // is still known to report its lag, because only such members are given warm-up tasks.
            reports_lag: progress_of(id).is_some_and(|progress| progress.ends.is_some())
                || member.warmups().next().is_some(),
            tags: member.metadata.as_deref().map(|metadata| metadata.client_tags.as_slice()).unwrap_or_default(),
        });
        let members: Vec<Candidate<'_>> = members.collect();
        let warmups = view.config.streams.warmups(view.image, &self.id);
        let targets = assign(&members, plan.unwrap_or(&nothing), &standbys, warmups);
        let changes = members.iter().zip(targets).filter(|(member, target)| member.target != Some(target));
        let changes: Vec<Change> =
            changes.map(|(member, target)| Change::Target(member.id.clone(), Some(Arc::new(target)))).collect();
        changes.into_iter().for_each(|change| self.write(change));
        self.finish_assignment(view.now.wall);
    }

    /// Writes the assignment epoch, which marks the target assignment as complete for the group epoch.
    pub fn finish_assignment(&mut self, now: WallTime) {
        self.write(Change::AssignmentEpoch(Some(StreamsGroupTargetAssignmentMetadataValue {
            assignment_epoch: self.group.epoch(),
            assignment_timestamp: now.0,
        })));
    }

    /// Moves a member's current assignment one step towards its target assignment.
    pub(super) fn reconcile(&mut self, member_id: &Str, owned: Option<&Tasks>) {
        // Before the first assignment, members get epoch 1, because epoch 0 means that a member is joining.
        let epoch = self.group.assignment_epoch().max(1);
        let Some(member) = self.group.member(member_id).filter(|member| !member.is_reconciled_to(epoch)) else {
            return;
        };
        let is_taken = |task: &Task| self.group.totals().is_taken(task, member);
        let current = member.current.as_deref().cloned().unwrap_or_default();
        let none = Tasks::new();
        let target = member.target.as_deref().unwrap_or(&none);
        let next = reconcile::next(&current, Goal { target, epoch, is_taken: &is_taken, owned });
        if next != current {
            self.set_current(member_id, next);
        }
    }

    pub(super) fn set_current(&mut self, member_id: &Str, mut current: Current) {
        current.has_kafkas_number |= self.writes_kafkas_numbers;
        self.write(Change::Current(member_id.clone(), Some(Arc::new(current))));
    }
}
