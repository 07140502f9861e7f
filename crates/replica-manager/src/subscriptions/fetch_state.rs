//! The follower's state for one replication stream: its subscriptions, and the messages queued for the leader.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use raftsman_metadata::MetadataImage;
use raftsman_replication::{Allowances, PeerLink};
use raftsman_rpc::replica as pb;
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime, TopicIdPartition};

/// The maximum number of new subscriptions in one frame. The rest wait for the next frame.
const MAX_PER_FRAME: usize = 1000;

/// The inter-broker address of a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LeaderAddress {
    pub host: Arc<str>,
    pub port: u16,
}

impl LeaderAddress {
    pub fn of(image: &MetadataImage, broker: BrokerId) -> Option<LeaderAddress> {
        let listener = image.broker(broker)?.inter_broker()?;
        Some(LeaderAddress { host: Arc::clone(&listener.host), port: listener.port })
    }
}

pub(super) struct FetchStreamState<R> {
    pub address: Option<LeaderAddress>,
    /// All partitions that follow this leader.
    pub partitions: BTreeMap<TopicIdPartition, Arc<R>>,
    pub connected: bool,
    pub link: PeerLink,
    /// The leader's broker epoch, or `None` unless both brokers are unfenced. While either broker is fenced, a
    /// connection failure does not show that the link is broken.
    pub watched_epoch: Option<BrokerEpoch>,
    /// Whether the stream stays connected without partitions, so that the state of the link is always known.
    pub is_permanent: bool,
    /// Identifies the current connection. Incrementing it tells that connection to close.
    pub generation: u64,
    pub next_subscription: u32,
    pub by_subscription: HashMap<u32, Arc<R>>,
    pub by_partition: HashMap<TopicIdPartition, u32>,
    pub hello: Option<pb::Hello>,
    pub subscribe: Vec<pb::Subscribe>,
    pub unsubscribe: Vec<u32>,
    pub acks: BTreeMap<u32, pb::Ack>,
    pub without_space: Vec<u32>,
    pub throttled: Allowances,
    /// The byte allowances of throttled subscriptions that have not been sent to the leader yet.
    pub allowances: BTreeMap<u32, pb::Allowance>,
    /// The value of `Throttle::follower_rate_changes` when the current byte allowances were granted. If that counter
    /// differs, the follower's throttle rate has changed, and the allowances are revoked.
    pub rate_changes: u64,
    /// When this stream last got a share of the follower quota.
    pub allowed_at: MonotonicTime,
    /// The leader's latest probe, which asks whether this broker still follows. Cleared when the response is sent.
    pub probe: Option<u64>,
    /// Flow control credit to send with the next frame: how many more record bytes the leader may send.
    pub credit: u32,
    pub stopped: bool,
}

impl<R> Default for FetchStreamState<R> {
    fn default() -> Self {
        FetchStreamState {
            address: None,
            partitions: BTreeMap::new(),
            connected: false,
            link: PeerLink::default(),
            watched_epoch: None,
            is_permanent: false,
            generation: 0,
            next_subscription: 0,
            by_subscription: HashMap::new(),
            by_partition: HashMap::new(),
            hello: None,
            subscribe: Vec::new(),
            unsubscribe: Vec::new(),
            acks: BTreeMap::new(),
            without_space: Vec::new(),
            throttled: Allowances::default(),
            allowances: BTreeMap::new(),
            rate_changes: 0,
            allowed_at: MonotonicTime::default(),
            probe: None,
            credit: 0,
            stopped: false,
        }
    }
}

impl<R> FetchStreamState<R> {
    pub fn is_needed(&self) -> bool {
        !self.stopped && (!self.partitions.is_empty() || (self.is_permanent && self.watched_epoch.is_some()))
    }

    /// Takes the next frame. Returns `None` if no messages are queued and the credit to return is below `credit_due`.
    pub fn take_frame(&mut self, credit_due: u32) -> Option<pb::FollowerFrame> {
        let mut frame = pb::FollowerFrame { hello: self.hello.take(), ..Default::default() };
        // Hold back a subscription's acks and unsubscribes until an earlier frame has carried the subscription itself.
        // The leader processes a frame's new subscriptions last, so it would ignore those messages in the same frame.
        // An ignored ack might never be sent again.
        let unknown = self.subscribe.first().map_or(u32::MAX, |first| first.subscription);
        let subscribes = self.subscribe.len().min(MAX_PER_FRAME);
        frame.subscribe.extend(self.subscribe.drain(..subscribes));
        frame.unsubscribe = self.unsubscribe.extract_if(.., |named| *named < unknown).collect();
        frame.without_space = self.without_space.extract_if(.., |named| *named < unknown).collect();
        frame.acks.reserve(self.acks.len());
        frame.acks.extend(self.acks.extract_if(..unknown, |_, _| true).map(|(_, ack)| ack));
        frame.allowances.extend(self.allowances.extract_if(..unknown, |_, _| true).map(|(_, allowance)| allowance));
        if self.subscribe.is_empty() && self.unsubscribe.is_empty() && self.without_space.is_empty() {
            // The leader takes a probe response as confirmation that it still leads every partition that this broker
            // subscribes to. So respond only after all unsubscribes are sent, because those partitions may already have
            // a new leader.
            frame.echo = self.probe.take().unwrap_or_default();
        }
        let says = frame.hello.is_some()
            || frame.echo > 0
            || !frame.subscribe.is_empty()
            || !frame.unsubscribe.is_empty()
            || !frame.without_space.is_empty()
            || !frame.acks.is_empty()
            || !frame.allowances.is_empty();
        if !says && self.credit < credit_due {
            return None;
        }
        frame.credit_bytes = std::mem::take(&mut self.credit);
        Some(frame)
    }

    /// Queues a message that tells the leader how many bytes it may send for a subscription. `None` lifts the throttle.
    pub fn allow(&mut self, subscription: u32, bytes: Option<u64>) {
        self.allowances.insert(subscription, pb::Allowance { subscription, bytes });
    }

    /// Removes a subscription that has ended. Returns the unused bytes of its quota allowance.
    pub fn forget(&mut self, subscription: u32) -> usize {
        self.by_subscription.remove(&subscription);
        self.acks.remove(&subscription);
        self.allowances.remove(&subscription);
        self.throttled.remove(subscription)
    }

    pub fn forget_connection(&mut self) {
        self.connected = false;
        self.by_subscription.clear();
        self.by_partition.clear();
        self.hello = None;
        self.subscribe.clear();
        self.unsubscribe.clear();
        self.acks.clear();
        self.without_space.clear();
        self.throttled.clear();
        self.allowances.clear();
        self.probe = None;
        self.credit = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type FetchStreamState = super::FetchStreamState<()>;

    fn names(frame: &pb::FollowerFrame) -> (Vec<u32>, Vec<u32>, Vec<u32>, Vec<u32>) {
        let subscribe = frame.subscribe.iter().map(|s| s.subscription).collect();
        let acks = frame.acks.iter().map(|a| a.subscription).collect();
        (subscribe, frame.unsubscribe.clone(), frame.without_space.clone(), acks)
    }

    fn say(state: &mut FetchStreamState, subscriptions: impl IntoIterator<Item = u32>) {
        for subscription in subscriptions {
            state.unsubscribe.push(subscription);
            state.without_space.push(subscription);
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
    fn a_probe_gets_a_response_after_all_earlier_subscriptions_and_their_ends() {
        let mut state = FetchStreamState { probe: Some(7), ..FetchStreamState::default() };
        state.subscribe.push(pb::Subscribe { subscription: 5, ..Default::default() });
        say(&mut state, [5]);
        let echoes: Vec<u64> = std::iter::from_fn(|| state.take_frame(1)).map(|frame| frame.echo).collect();
        assert_eq!(echoes, [0, 7], "the first frame brings the subscription, the second one its end");
    }

    #[test]
    fn the_order_is_kept_with_more_subscriptions_than_fit_into_a_frame() {
        let mut state = FetchStreamState::default();
        let all = MAX_PER_FRAME as u32 + 1;
        state.subscribe.extend((0..all).map(|subscription| pb::Subscribe { subscription, ..Default::default() }));
        say(&mut state, 0..all);
        let frames: Vec<_> = std::iter::from_fn(|| state.take_frame(1)).map(|frame| names(&frame)).collect();
        let lengths = |(s, u, w, a): &(Vec<u32>, Vec<u32>, Vec<u32>, Vec<u32>)| [s.len(), u.len(), w.len(), a.len()];
        let lengths: Vec<_> = frames.iter().map(lengths).collect();
        let most = MAX_PER_FRAME;
        assert_eq!(lengths, [[most, 0, 0, 0], [1, most, most, most], [0, 1, 1, 1]]);
    }
}
