//! Pre-votes, votes and leadership transfers of the stand-in.

use std::collections::BTreeSet;
use std::time::Duration;

use raftsman_types::{BrokerId, MonotonicTime};

use super::{MIN_ELECTION_MS, PeerProgress, RaftRole, StandInRaft};
use crate::simulation::raft::message::{Ballot, LogEntry, StandInMessage};

impl StandInRaft {
    pub(super) fn stand(&mut self, now: MonotonicTime, ballot: Ballot) {
        let (term, votes) = (self.state.term + 1, BTreeSet::from([self.id]));
        if ballot == Ballot::PreVote {
            self.role = RaftRole::PreCandidate { votes };
        } else {
            self.enter_term(term, Some(self.id));
            self.role = RaftRole::Candidate { votes };
        }
        self.await_leader(now);
        let (last_index, last_term) = (self.state.last_index(), self.state.last_term());
        for peer in self.peers() {
            self.send(peer, StandInMessage::RequestVote { term, ballot, last_index, last_term });
        }
        self.count_votes(now);
    }

    fn count_votes(&mut self, now: MonotonicTime) {
        match &self.role {
            RaftRole::PreCandidate { votes } if votes.len() >= self.majority() => self.stand(now, Ballot::Vote),
            RaftRole::Candidate { votes } if votes.len() >= self.majority() => self.become_leader(now),
            _ => {}
        }
    }

    fn become_leader(&mut self, now: MonotonicTime) {
        let next = self.state.last_index() + 1;
        let peers =
            self.peers().into_iter().map(|peer| (peer, PeerProgress { next, matched: 0, heard: now })).collect();
        self.role = RaftRole::Leader { peers };
        self.append(LogEntry { term: self.state.term, entry: None });
        self.replicate(now);
        self.say_leads(Some(self.state.term));
    }

    /// `last` is the term and the index of the candidate's last entry.
    pub(super) fn vote_requested(
        &mut self,
        now: MonotonicTime,
        from: i32,
        (term, ballot): (u64, Ballot),
        last: (u64, u64),
    ) {
        let leased = matches!(self.role, RaftRole::Leader { .. }) && !self.is_silent(now)
            || self.leader_heard.is_some_and(|at| now.since(at) < Duration::from_millis(MIN_ELECTION_MS));
        let up_to_date = last >= (self.state.last_term(), self.state.last_index());
        let free = term > self.state.term || self.state.voted_for.is_none_or(|voted| voted == from);
        let granted = term >= self.state.term && free && up_to_date && (!leased || ballot == Ballot::Transfer);
        if granted && ballot != Ballot::PreVote {
            self.step_down(now);
            if (self.state.term, self.state.voted_for) != (term, Some(from)) {
                self.enter_term(term, Some(from));
            }
        }
        let term = self.state.term;
        self.send(from, StandInMessage::Vote { term, ballot, granted });
    }

    pub(super) fn vote_received(
        &mut self,
        now: MonotonicTime,
        from: i32,
        (term, ballot): (u64, Ballot),
        granted: bool,
    ) {
        if term > self.state.term {
            self.enter_term(term, None);
            return self.step_down(now);
        }
        let votes = match &mut self.role {
            RaftRole::PreCandidate { votes } if ballot == Ballot::PreVote => votes,
            RaftRole::Candidate { votes } if ballot != Ballot::PreVote && term == self.state.term => votes,
            _ => return,
        };
        if granted {
            votes.insert(from);
            self.count_votes(now);
        }
    }

    /// Transfers the leadership to a peer that has just responded, if a transfer is due and the peer has the whole log.
    /// As in the product, a demoted leader transfers without a request, and a demoted peer is no successor.
    pub(super) fn transfer_to(&mut self, now: MonotonicTime, peer: i32) {
        let RaftRole::Leader { peers } = &self.role else { return };
        let is_demoted = |id| self.image.avoids_leading(BrokerId(id));
        let is_due = is_demoted(self.id) || self.transfer_until.is_some_and(|until| now < until);
        if is_due && !is_demoted(peer) && peers[&peer].matched == self.state.last_index() {
            self.send(peer, StandInMessage::TimeoutNow { term: self.state.term });
            self.step_down(now);
        }
    }
}
