//! Simulated clients. Their requests and retries are modelled on librdkafka.

mod admin;
mod committed_consumer;
mod connections;
mod consumer;
mod deleter;
pub(crate) mod isolation;
mod keys;
mod member;
mod producer;
mod rewinds;
mod share_member;
mod transactional;

use super::environment::Environment;
use super::environment::event::{ClientTimer, ConnectionId, EndEvent};
use super::history::RunHistory;
use super::invariants::{Checked, Observer};

pub(crate) use admin::Admin;
pub(crate) use committed_consumer::CommittedConsumer;
pub(crate) use consumer::Consumer;
pub(crate) use deleter::Deleter;
pub(crate) use keys::Keys;
pub(crate) use member::{Member, MemberSetup};
pub(crate) use producer::{Producer, ProducerSetup};
pub(crate) use share_member::{ShareMember, ShareMemberSetup};
pub(crate) use transactional::{Transactional, TransactionalSetup};

#[derive(Debug)]
pub(crate) enum Client {
    Producer(Producer),
    Consumer(Consumer),
    Member(Box<Member>),
    ShareMember(Box<ShareMember>),
    Admin(Admin),
    Deleter(Deleter),
    Transactional(Box<Transactional>),
    CommittedConsumer(CommittedConsumer),
}

/// The parts of the simulation that a client can use while it handles an event.
pub(crate) struct ClientContext<'a> {
    pub env: &'a mut Environment,
    pub history: &'a mut RunHistory,
    /// For checks at the moment when a response arrives.
    pub observer: &'a Observer,
    /// Whether the faults are over. Clients then start no new work.
    pub faults_over: bool,
    /// Whether producers go on writing although the faults are over, as they do during the final
    /// controller outage.
    pub writes_on: bool,
}

impl Client {
    pub fn timer(&mut self, timer: ClientTimer, context: &mut ClientContext<'_>) {
        match self {
            Client::Producer(client) => client.timer(timer, context),
            Client::Consumer(client) => client.timer(timer, context),
            Client::Member(client) => client.timer(timer, context),
            Client::ShareMember(client) => client.timer(timer, context),
            Client::Admin(client) => client.timer(timer, context),
            Client::Deleter(client) => client.timer(timer, context),
            Client::Transactional(client) => client.timer(timer, context),
            Client::CommittedConsumer(client) => client.timer(timer, context),
        }
    }

    pub fn end_event(&mut self, connection: ConnectionId, what: EndEvent, context: &mut ClientContext<'_>) -> Checked {
        match self {
            Client::Producer(client) => client.end_event(connection, what, context),
            Client::Consumer(client) => client.end_event(connection, what, context),
            Client::Member(client) => client.end_event(connection, what, context),
            Client::ShareMember(client) => client.end_event(connection, what, context),
            Client::Transactional(client) => client.end_event(connection, what, context),
            Client::CommittedConsumer(client) => client.end_event(connection, what, context),
            Client::Admin(client) => {
                client.end_event(connection, what, context);
                Ok(())
            }
            Client::Deleter(client) => {
                client.end_event(connection, what, context);
                Ok(())
            }
        }
    }

    /// Whether the client has nothing left to wait for.
    pub fn is_done(&self, observer: &Observer) -> bool {
        match self {
            Client::Producer(client) => client.is_done(observer),
            Client::Consumer(client) => client.is_done(observer),
            Client::Transactional(client) => client.is_done(observer),
            Client::CommittedConsumer(client) => client.is_done(observer),
            // Groups are checked as a whole.
            Client::Member(_) | Client::ShareMember(_) | Client::Deleter(_) => true,
            Client::Admin(client) => client.is_done(),
        }
    }

    /// Whether the client uses a single partition, and notices by itself when that can never have a
    /// leader again.
    pub fn knows_dead_partitions(&self) -> bool {
        matches!(self, Client::Producer(_))
    }

    pub fn describe(&self) -> String {
        format!("{self:?}").chars().take(600).collect()
    }
}
