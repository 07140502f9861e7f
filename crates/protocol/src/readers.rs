//! How the consumers of a group read, for a group that has never committed an offset.
//!
//! Fetches name no group, so members are recognized in DescribeClients by their host and client ID.

use std::collections::BTreeMap;

use crate::Str;
use crate::messages::describe_clients::{DescribeClientsRequest, DescribeClientsResponse};

/// Kafka's console consumer makes up a group with this prefix if it is given none, and then commits nothing.
pub const CONSOLE_CONSUMER_PREFIX: &str = "console-consumer-";
/// A little more than the default `max.poll.interval.ms`, after which a consumer that hangs stops prefetching.
const MAX_HANG_MS: i64 = 330_000;
/// A request for more client IDs asks for all clients.
const MAX_CLIENT_IDS: usize = 1_000;

/// The later variants prevail over the earlier ones.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reading {
    /// The members may have skipped the records that are older than their assignment.
    #[default]
    Unknown,
    /// A member has started at the first record.
    FromStart,
    /// A member has kept reading for longer than it could hang, so it keeps its position elsewhere.
    Sustained,
}

/// By host, client ID and topic.
#[derive(Debug, Default)]
pub struct Readers(BTreeMap<(Str, Str), BTreeMap<Str, Reading>>);

impl Readers {
    pub fn request<'a>(client_ids: impl IntoIterator<Item = &'a str>) -> DescribeClientsRequest {
        let mut client_ids = Vec::from_iter(client_ids.into_iter().map(Str::copy_from));
        client_ids.sort_unstable();
        client_ids.dedup();
        DescribeClientsRequest { client_ids: if client_ids.len() > MAX_CLIENT_IDS { Vec::new() } else { client_ids } }
    }

    /// Adds one broker's response.
    pub fn add(&mut self, response: DescribeClientsResponse) {
        for client in response.clients {
            let topics = self.0.entry((client.host, client.client_id)).or_default();
            for topic in client.topics.into_iter().filter(|topic| !topic.is_write) {
                let reading = match topic.is_from_start {
                    _ if topic.reading_ms > MAX_HANG_MS => Reading::Sustained,
                    true => Reading::FromStart,
                    false => Reading::Unknown,
                };
                let known = topics.entry(topic.name).or_default();
                *known = reading.max(*known);
            }
        }
    }

    /// `members` are hosts with client IDs, as a group's description has them.
    pub fn of<'a>(&self, members: impl IntoIterator<Item = (&'a str, &'a str)>, topic: &str) -> Reading {
        let of_member = |(host, client_id): (&str, &str)| {
            self.0.get(&(Str::copy_from(host.trim_start_matches('/')), Str::copy_from(client_id)))?.get(topic).copied()
        };
        members.into_iter().filter_map(of_member).max().unwrap_or_default()
    }
}
