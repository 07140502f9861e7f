use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use futures::task::AtomicWaker;
use parking_lot::Mutex;
use raftsman_metadata::ThrottledSide;
use raftsman_replication::Allowances;
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerId, LeaderEpoch, Offset, TopicIdPartition};
use tokio::sync::Notify;

use crate::partition::Partition;
use crate::partition::core::Core;
use crate::wakes::wake_soon;

/// The most subscriptions, and the most acks, in one frame.
const PER_FRAME_MAX: usize = 1000;

/// The inter-broker address of a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LeaderAddress {
    pub host: Arc<str>,
    pub port: u16,
}

/// The follower's side of the stream to one leader: the partitions that follow over it, and what
/// has to be sent.
pub(crate) struct FetchStream {
    pub leader: BrokerId,
    core: Arc<Core>,
    state: Mutex<FetchStreamState>,
    /// Wakes the task that sends frames.
    waker: AtomicWaker,
    /// Wakes the stream's task when its address or its partitions have changed.
    changed: Notify,
    housekeeping_queued: AtomicBool,
}

#[derive(Default)]
struct FetchStreamState {
    address: Option<LeaderAddress>,
    /// All partitions that follow this leader.
    partitions: BTreeMap<TopicIdPartition, Arc<Partition>>,
    connected: bool,
    /// Increases whenever the current connection must be closed.
    generation: u64,
    next_subscription: u32,
    by_subscription: HashMap<u32, Arc<Partition>>,
    by_partition: HashMap<TopicIdPartition, u32>,
    hello: Option<pb::Hello>,
    subscribe: Vec<pb::Subscribe>,
    unsubscribe: Vec<u32>,
    acks: BTreeMap<u32, pb::Ack>,
    without_room: Vec<u32>,
    throttled: Allowances,
    /// Allowances that the leader has not been told yet.
    allowances: BTreeMap<u32, pb::Allowance>,
    /// The value of `Throttle::follower_rate_changes` when the current allowances were given.
    rate_changes: u64,
    /// The leader's last probe, until it is answered.
    probe: Option<u64>,
    /// Bytes that were processed and not yet returned to the leader as credit.
    credit: u32,
    stopped: bool,
}

impl FetchStream {
    pub fn new(core: &Arc<Core>, leader: BrokerId) -> Arc<FetchStream> {
        Arc::new(FetchStream {
            leader,
            core: Arc::clone(core),
            state: Mutex::default(),
            waker: AtomicWaker::new(),
            changed: Notify::new(),
            housekeeping_queued: AtomicBool::new(false),
        })
    }

    /// Sets the leader's address for the next connection.
    pub fn set_address(&self, address: LeaderAddress) {
        let mut state = self.state.lock();
        if state.address.as_ref() != Some(&address) {
            state.address = Some(address);
            drop(state);
            self.changed.notify_one();
        }
    }

    /// Ends the current connection. Call it when this broker has a new epoch.
    pub fn restart(&self) {
        self.state.lock().generation += 1;
        self.waker.wake();
        self.changed.notify_one();
    }

    /// Ends the stream's task and drops its partitions.
    pub fn stop(&self) {
        let mut state = self.state.lock();
        state.stopped = true;
        state.generation += 1;
        state.forget_connection();
        let partitions = std::mem::take(&mut state.partitions);
        drop(state);
        drop(partitions);
        self.waker.wake();
        self.changed.notify_one();
    }

    /// Adds a partition. Returns whether it can subscribe at once.
    pub fn add(&self, partition: &Arc<Partition>) -> bool {
        let mut state = self.state.lock();
        if state.stopped {
            return false;
        }
        state.partitions.insert(partition.at, Arc::clone(partition));
        let connected = state.connected;
        drop(state);
        if !connected {
            self.changed.notify_one();
        }
        connected
    }

    /// Removes a partition and ends its subscription.
    pub fn remove(&self, at: TopicIdPartition) {
        let mut state = self.state.lock();
        state.partitions.remove(&at);
        if let Some(subscription) = state.by_partition.remove(&at) {
            self.refund(state.forget(subscription));
            if state.connected {
                state.unsubscribe.push(subscription);
                drop(state);
                self.waker.wake();
            }
        }
    }

    /// Queues a subscription and returns its number. It replaces the partition's earlier one.
    pub fn subscribe(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        leader_epoch: LeaderEpoch,
        (log_end_offset, last_epoch, flushed_offset): (Offset, LeaderEpoch, Offset),
        log_start_offset: Offset,
        last_batch: Option<pb::BatchIdentity>,
    ) -> u32 {
        let at = partition.at;
        let throttled = partition.is_throttled_follower();
        let mut state = self.state.lock();
        let subscription = state.next_subscription;
        state.next_subscription += 1;
        if let Some(old) = state.by_partition.insert(at, subscription) {
            self.refund(state.forget(old));
        }
        state.by_subscription.insert(subscription, Arc::clone(partition));
        state.subscribe.push(pb::Subscribe {
            subscription,
            topic_id: raftsman_rpc::id_bytes(at.topic_id.0),
            partition: at.partition,
            leader_epoch: leader_epoch.0,
            log_end_offset,
            last_epoch: last_epoch.0,
            flushed_offset,
            log_start_offset,
            throttled,
            last_batch,
        });
        if throttled {
            state.throttled.throttle(subscription);
        }
        drop(state);
        self.waker.wake();
        if throttled {
            self.ask_for_tick();
        }
        subscription
    }

    /// Queues an ack. It replaces an older one of the same subscription.
    pub fn ack(self: &Arc<Self>, ack: pb::Ack) {
        let mut state = self.state.lock();
        if !state.connected || !state.by_subscription.contains_key(&ack.subscription) {
            return;
        }
        state.acks.insert(ack.subscription, ack);
        drop(state);
        let stream = Arc::clone(self);
        wake_soon(move || stream.waker.wake());
    }

    /// Ends a subscription because this broker's disk is full.
    pub fn report_disk_full(&self, subscription: u32) {
        let mut state = self.state.lock();
        let Some(at) = state.by_subscription.get(&subscription).filter(|_| state.connected).map(|p| p.at) else {
            return;
        };
        state.by_partition.remove(&at);
        self.refund(state.forget(subscription));
        state.without_room.push(subscription);
        drop(state);
        self.waker.wake();
    }

    /// Returns the partition for received records, if the subscription still exists. Counts the
    /// bytes against this broker's quota if the partition is throttled.
    pub fn records_received(self: &Arc<Self>, subscription: u32, bytes: usize) -> Option<Arc<Partition>> {
        let mut state = self.state.lock();
        let partition = state.by_subscription.get(&subscription).cloned()?;
        if let Some(not_allowed) = state.throttled.received(subscription, bytes) {
            drop(state);
            self.spend(not_allowed);
        } else if partition.is_throttled_follower() {
            // The partition was added to the list of throttled replicas or fell out of sync after
            // it had subscribed.
            state.throttled.throttle(subscription);
            state.allow(subscription, Some(0));
            drop(state);
            self.spend(bytes);
            self.waker.wake();
            self.ask_for_tick();
        }
        Some(partition)
    }

    /// Distributes up to `bytes` among the throttled subscriptions. Returns how many were given
    /// out.
    pub fn tick(self: &Arc<Self>, bytes: usize) -> usize {
        self.housekeeping_queued.store(false, Ordering::Release);
        let mut state = self.state.lock();
        let state = &mut *state;
        let is_over = |subscription: &u32| {
            state.by_subscription.get(subscription).is_none_or(|partition| !partition.is_throttled_follower())
        };
        let over: Vec<u32> = state.throttled.throttled().filter(is_over).collect();
        for subscription in over {
            self.refund(state.throttled.remove(subscription));
            state.allow(subscription, None);
        }
        let changes = self.core.throttle.follower_rate_changes();
        if std::mem::replace(&mut state.rate_changes, changes) != changes {
            state.throttled.revoke();
            let revoked: Vec<u32> = state.throttled.throttled().collect();
            revoked.into_iter().for_each(|subscription| state.allow(subscription, Some(0)));
        }
        let shares = state.throttled.distribute(bytes, self.core.config.frame_bytes);
        let spent = shares.iter().map(|(_, bytes)| *bytes).fold(0, usize::saturating_add);
        self.spend(spent);
        for (subscription, bytes) in shares {
            state.allow(subscription, Some(bytes as u64));
        }
        if !state.throttled.is_empty() {
            self.ask_for_tick();
        }
        self.waker.wake();
        spent
    }

    fn spend(&self, bytes: usize) {
        self.core.throttle.spend(ThrottledSide::Follower, bytes, self.core.now());
    }

    fn refund(&self, bytes: usize) {
        if bytes > 0 {
            self.core.throttle.refund(ThrottledSide::Follower, bytes, self.core.now());
        }
    }

    fn ask_for_tick(self: &Arc<Self>) {
        if !self.housekeeping_queued.swap(true, Ordering::AcqRel) {
            self.core.housekeeping.stream(Arc::clone(self));
        }
    }

    /// Gives the leader credit for `bytes` of records that were processed.
    pub fn return_credit(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.credit = state.credit.saturating_add(u32::try_from(bytes).unwrap_or(u32::MAX));
        let due = state.credit >= self.credit_window() / 4;
        drop(state);
        if due {
            self.waker.wake();
        }
    }

    /// Queues the answer to a probe, with which the leader asks whether this broker still follows.
    pub fn probe_received(&self, probe: u64) {
        self.state.lock().probe = Some(probe);
        self.waker.wake();
    }

    pub fn partition(&self, subscription: u32) -> Option<Arc<Partition>> {
        self.state.lock().by_subscription.get(&subscription).cloned()
    }

    /// Waits until a connection is needed and returns the address; `None` when the stream is
    /// stopped.
    pub async fn wait_until_needed(&self) -> Option<LeaderAddress> {
        while !self.state.lock().stopped {
            if let Some(address) = self.needed_address() {
                return Some(address);
            }
            self.changed.notified().await;
        }
        None
    }

    /// The address to connect to, if a connection is needed.
    pub fn needed_address(&self) -> Option<LeaderAddress> {
        let state = self.state.lock();
        if state.stopped || state.partitions.is_empty() { None } else { state.address.clone() }
    }

    /// Starts a connection and returns its generation. The hello is created while the state is
    /// locked, so that a later change of the broker epoch ends this connection.
    pub fn begin(&self, hello: impl FnOnce() -> pb::Hello) -> u64 {
        let mut state = self.state.lock();
        state.forget_connection();
        state.hello = Some(hello());
        state.credit = self.credit_window();
        state.generation
    }

    /// Marks the connection as established. Returns the partitions that have to subscribe.
    pub fn connected(&self) -> Vec<Arc<Partition>> {
        let mut state = self.state.lock();
        state.connected = true;
        state.partitions.values().cloned().collect()
    }

    /// Marks the connection as ended. Returns the partitions that have to be told.
    pub fn disconnected(&self) -> Vec<Arc<Partition>> {
        let mut state = self.state.lock();
        state.forget_connection();
        state.generation += 1;
        let partitions = state.partitions.values().cloned().collect();
        drop(state);
        self.waker.wake();
        partitions
    }

    /// Completes when the connection of this generation must be closed.
    pub async fn superseded(&self, generation: u64) {
        while !self.is_superseded(generation) {
            self.changed.notified().await;
        }
    }

    pub fn is_superseded(&self, generation: u64) -> bool {
        self.state.lock().generation != generation
    }

    /// The next frame of a connection; `None` when it must be closed.
    pub fn poll_frame(&self, generation: u64, cx: &mut Context<'_>) -> Poll<Option<pb::FollowerFrame>> {
        self.waker.register(cx.waker());
        let mut state = self.state.lock();
        if state.generation != generation {
            return Poll::Ready(None);
        }
        match state.take_frame(self.credit_window() / 4) {
            Some(frame) => Poll::Ready(Some(frame)),
            None => Poll::Pending,
        }
    }

    fn credit_window(&self) -> u32 {
        self.core.config.credit_bytes
    }
}

impl FetchStreamState {
    /// The next frame; `None` if there is nothing to send and the credit is below `credit_due`.
    fn take_frame(&mut self, credit_due: u32) -> Option<pb::FollowerFrame> {
        let mut frame = pb::FollowerFrame { hello: self.hello.take(), ..Default::default() };
        // The leader processes the subscriptions of a frame last. Acks and ends of a new
        // subscription therefore go into a later frame. Otherwise the leader would not know the
        // subscription yet, and the lost ack may have been the last one.
        let unknown = self.subscribe.first().map_or(u32::MAX, |first| first.subscription);
        let subscribes = self.subscribe.len().min(PER_FRAME_MAX);
        frame.subscribe.extend(self.subscribe.drain(..subscribes));
        frame.unsubscribe = self.unsubscribe.extract_if(.., |named| *named < unknown).collect();
        frame.without_room = self.without_room.extract_if(.., |named| *named < unknown).collect();
        let later = self.acks.split_off(&unknown);
        frame.acks.extend(std::mem::replace(&mut self.acks, later).into_values());
        let later = self.allowances.split_off(&unknown);
        frame.allowances.extend(std::mem::replace(&mut self.allowances, later).into_values());
        if self.subscribe.is_empty() && self.unsubscribe.is_empty() && self.without_room.is_empty() {
            // The probe is answered only after all ends of subscriptions were sent. Otherwise the
            // answer would confirm a leader that another broker, even this one, may have replaced.
            frame.echo = self.probe.take().unwrap_or_default();
        }
        let says = frame.hello.is_some()
            || frame.echo > 0
            || !frame.subscribe.is_empty()
            || !frame.unsubscribe.is_empty()
            || !frame.without_room.is_empty()
            || !frame.acks.is_empty()
            || !frame.allowances.is_empty();
        if !says && self.credit < credit_due {
            return None;
        }
        frame.credit_bytes = std::mem::take(&mut self.credit);
        Some(frame)
    }

    /// Queues the current allowance of a subscription for the leader.
    fn allow(&mut self, subscription: u32, bytes: Option<u64>) {
        self.allowances.insert(subscription, pb::Allowance { subscription, bytes });
    }

    /// Removes a subscription that is over. Returns the bytes that it was allowed and did not
    /// receive.
    fn forget(&mut self, subscription: u32) -> usize {
        self.by_subscription.remove(&subscription);
        self.acks.remove(&subscription);
        self.allowances.remove(&subscription);
        self.throttled.remove(subscription)
    }

    fn forget_connection(&mut self) {
        self.connected = false;
        self.by_subscription.clear();
        self.by_partition.clear();
        self.hello = None;
        self.subscribe.clear();
        self.unsubscribe.clear();
        self.acks.clear();
        self.without_room.clear();
        self.throttled.clear();
        self.allowances.clear();
        self.probe = None;
        self.credit = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(frame: &pb::FollowerFrame) -> (Vec<u32>, Vec<u32>, Vec<u32>, Vec<u32>) {
        let subscribe = frame.subscribe.iter().map(|s| s.subscription).collect();
        let acks = frame.acks.iter().map(|a| a.subscription).collect();
        (subscribe, frame.unsubscribe.clone(), frame.without_room.clone(), acks)
    }

    fn say(state: &mut FetchStreamState, subscriptions: impl IntoIterator<Item = u32>) {
        for subscription in subscriptions {
            state.unsubscribe.push(subscription);
            state.without_room.push(subscription);
            state.acks.insert(subscription, pb::Ack { subscription, ..Default::default() });
        }
    }

    #[test]
    fn acks_and_ends_of_a_subscription_are_sent_in_a_later_frame() {
        let mut state = FetchStreamState::default();
        state.subscribe.extend((5..7).map(|subscription| pb::Subscribe { subscription, ..Default::default() }));
        say(&mut state, 4..7);
        let first = state.take_frame(1).expect("there is something to say");
        assert_eq!(names(&first), (vec![5, 6], vec![4], vec![4], vec![4]));
        let second = state.take_frame(1).expect("the rest");
        assert_eq!(names(&second), (vec![], vec![5, 6], vec![5, 6], vec![5, 6]));
        assert_eq!(state.take_frame(1), None);
    }

    #[test]
    fn a_probe_is_answered_after_all_earlier_subscriptions_and_their_ends() {
        let mut state = FetchStreamState { probe: Some(7), ..FetchStreamState::default() };
        state.subscribe.push(pb::Subscribe { subscription: 5, ..Default::default() });
        say(&mut state, [5]);
        let echoes: Vec<u64> = std::iter::from_fn(|| state.take_frame(1)).map(|frame| frame.echo).collect();
        assert_eq!(echoes, [0, 7], "the first frame brings the subscription, the second one its end");
    }

    #[test]
    fn the_order_is_kept_with_more_subscriptions_than_fit_into_a_frame() {
        let mut state = FetchStreamState::default();
        let all = PER_FRAME_MAX as u32 + 1;
        state.subscribe.extend((0..all).map(|subscription| pb::Subscribe { subscription, ..Default::default() }));
        say(&mut state, 0..all);
        let frames: Vec<_> = std::iter::from_fn(|| state.take_frame(1)).map(|frame| names(&frame)).collect();
        let lengths = |(s, u, w, a): &(Vec<u32>, Vec<u32>, Vec<u32>, Vec<u32>)| [s.len(), u.len(), w.len(), a.len()];
        let lengths: Vec<_> = frames.iter().map(lengths).collect();
        let most = PER_FRAME_MAX;
        assert_eq!(lengths, [[most, 0, 0, 0], [1, most, most, most], [0, 1, 1, 1]]);
    }
}
