//! Measures how long rebalances take, and which member they wait for.

use std::collections::HashMap;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_group_history::{AwaitedMember, DescribeGroupHistoryResponse};
use raftsman_types::MonotonicTime;

use super::classic::as_millis;
use super::report::starts_epoch;
use super::roster::Roster;
use super::{EventContext, Groups, Subject};
use crate::history::{shortened, without_slash};
use crate::{Client, GroupEvent, Incident};

/// The maximum number of awaited members that a DescribeGroupHistory response lists.
const MAX_AWAITED: usize = 10;

/// The running rebalances, by group.
pub(super) type Rebalances = HashMap<Str, Rebalance>;

#[derive(Debug)]
pub(super) struct Rebalance {
    started: MonotonicTime,
    last_write: MonotonicTime,
    waited_for: Option<Client>,
}

impl Groups {
    /// Reports the end of a rebalance. A step does not see the state that its own records produce, so the end is
    /// detected at the start of the group's next step. In a classic group, whose state is in memory, it is detected in
    /// the same step.
    pub(super) fn report_rebalance_end(&mut self, ctx: &mut EventContext<'_>, group_id: &Str) {
        if !self.rebalances.contains_key(group_id) {
            return;
        }
        let roster = self.roster(ctx.state, group_id);
        if roster.is_some_and(Roster::is_rebalancing) {
            return;
        }
        let has_ended = roster.is_some_and(|it| !it.is_empty());
        if let Some(Rebalance { started, last_write, waited_for }) = self.rebalances.remove(group_id)
            && has_ended
        {
            let (took, ago) = (last_write.since(started), ctx.now.monotonic.since(last_write));
            ctx.report(Incident::group(group_id, GroupEvent::Rebalanced { took, ago, waited_for }));
        }
    }

    /// Tracks a step that may have started or advanced a rebalance. `arrived` is a member that the rebalance was
    /// waiting for, and that has acted or was removed in this step.
    pub(super) fn follow_rebalance(&mut self, ctx: &mut EventContext<'_>, group_id: &Str, arrived: Option<Client>) {
        let now = ctx.now.monotonic;
        let (is_classic, has_begun) = match self.roster(ctx.state, group_id) {
            None | Some(Roster::Share(_)) => return,
            Some(classic @ Roster::Classic(_)) => (true, classic.is_rebalancing()),
            Some(_) => (false, ctx.written().iter().any(starts_epoch)),
        };
        if let Some(rebalance) = self.rebalances.get_mut(group_id) {
            if !ctx.written().is_empty() {
                rebalance.last_write = now;
            }
            if let Some(client) = arrived {
                let (client_id, host) = (shortened(&client.client_id), client.host.detached());
                rebalance.waited_for = Some(Client { client_id, host, ..Client::default() });
            }
        } else if has_begun {
            self.rebalances.insert(group_id.detached(), Rebalance { started: now, last_write: now, waited_for: None });
        }
        if is_classic {
            self.report_rebalance_end(ctx, group_id);
        }
    }

    /// Describes what the group is waiting for. The broker adds the events.
    pub(super) fn describe_waits(&self, ctx: &EventContext<'_>, group_id: &Str) -> DescribeGroupHistoryResponse {
        let producers = ctx.stored.pending_producers(&Subject::Offsets(group_id.clone()));
        let mut response = DescribeGroupHistoryResponse {
            pending_producer_ids: producers.iter().map(|producer| producer.0).collect(),
            ..Default::default()
        };
        if let Some((rebalance, roster)) = self.rebalances.get(group_id).zip(self.roster(ctx.state, group_id)) {
            response.rebalancing_ms = as_millis(ctx.now.monotonic.since(rebalance.started)).into();
            for client in roster.awaited() {
                response.awaited_count += 1;
                if response.awaited.len() < MAX_AWAITED {
                    let (client_id, host) = (shortened(&client.client_id), without_slash(&client.host));
                    response.awaited.push(AwaitedMember { client_id, host });
                }
            }
        }
        response
    }
}
