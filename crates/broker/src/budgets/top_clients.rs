//! Finds the client that adds the most to a budget, in constant memory.

use raftsman_types::Principal;

const MAX_SOURCES: usize = 16;
const MAX_CLIENT_ID_BYTES: usize = 200;

/// The sender of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientName {
    pub principal: Principal,
    pub address: String,
    pub client_id: String,
}

impl ClientName {
    pub(crate) fn new(principal: &Principal, address: &str, client_id: &str) -> ClientName {
        let kept = client_id.char_indices().take_while(|(at, _)| *at < MAX_CLIENT_ID_BYTES);
        let client_id = kept.map(|(_, character)| character).collect();
        ClientName { principal: principal.clone(), address: address.to_owned(), client_id }
    }
}

/// The heaviest sources, by the Space-Saving algorithm. A source is a principal and an address, because short-lived
/// clients often have a new client ID each. A majority vote selects the client ID that stands for the source.
#[derive(Debug, Default)]
pub(super) struct TopClients(Vec<Source>);

#[derive(Debug)]
struct Source {
    client: ClientName,
    weight: usize,
    /// The lead of `client.client_id` over the source's other client IDs.
    votes: usize,
}

impl TopClients {
    /// Adds to a client's weight. All weights are halved when their sum exceeds `window`, so that old floods fade.
    pub fn add(&mut self, client: ClientName, weight: usize, window: usize) {
        if self.0.iter().map(|source| source.weight).sum::<usize>() > window {
            self.0.iter_mut().for_each(|source| (source.weight, source.votes) = (source.weight / 2, source.votes / 2));
        }
        let is_same = |it: &&mut Source| it.client.principal == client.principal && it.client.address == client.address;
        if let Some(source) = self.0.iter_mut().find(is_same) {
            source.weight += weight;
            if source.client.client_id == client.client_id {
                source.votes += weight;
            } else if source.votes >= weight {
                source.votes -= weight;
            } else {
                (source.client, source.votes) = (client, weight - source.votes);
            }
        } else if self.0.len() < MAX_SOURCES {
            self.0.push(Source { client, weight, votes: weight });
        } else if let Some(lightest) = self.0.iter_mut().min_by_key(|source| source.weight) {
            *lightest = Source { client, weight: lightest.weight + weight, votes: weight };
        }
    }

    /// The heaviest client, if it accounts for at least an eighth of `total`. Weights fade and are lost in a restart.
    pub fn top(&self, total: usize) -> Option<&ClientName> {
        let heaviest = self.0.iter().max_by_key(|source| source.weight)?;
        (heaviest.weight >= total / 8).then_some(&heaviest.client)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_flood_is_found_among_many_clients() {
        let mut clients = TopClients::default();
        for (flood, rounds) in [("first", 5_000), ("second", 500)] {
            for round in 0..rounds {
                let mut add = |address: &str, client_id: &str, weight| {
                    clients.add(ClientName::new(&Principal::anonymous(), address, client_id), weight, 2_000);
                };
                add(flood, "careless", 3);
                add(flood, "neighbor", 1);
                add(&format!("host-{round}"), "other", 5);
            }
            assert_eq!(clients.top(20_000), None, "most of the usage is of unknown origin");
            assert_eq!(clients.top(2_000), Some(&ClientName::new(&Principal::anonymous(), flood, "careless")));
            assert_eq!(clients.0.len(), MAX_SOURCES);
        }
    }
}
