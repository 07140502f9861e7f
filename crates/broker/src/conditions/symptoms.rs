//! Reports the requests that keep failing.

use raftsman_conditions::Condition;
use raftsman_conditions::table::{CLIENT_FAILING, REQUESTS_FAILING};
use raftsman_types::ErrorCode;

use crate::api::BrokerState;
use crate::clients::{Subject, Symptom};

pub(super) fn conditions(state: &BrokerState) -> Vec<Condition> {
    let mut symptoms = state.clients.symptoms.lasting(state.clients.now());
    if state.metadata.load().brokers.len() > 1 {
        excuse_single_applications(&mut symptoms);
    }
    // One client stands for all that get the same error.
    symptoms.sort_by_key(|it| (it.work, it.last.code.code()));
    symptoms.dedup_by(|a, b| a.affects_all && b.affects_all && (a.work, a.last.code) == (b.work, b.last.code));
    symptoms.into_iter().map(|symptom| condition(state.config.node_id.0, symptom)).collect()
}

/// A working broker may happen to get one kind of request only from a misconfigured application, while other
/// applications use other brokers for that.
fn excuse_single_applications(symptoms: &mut [Symptom]) {
    symptoms.sort_by_key(|it| it.work);
    for of_work in symptoms.chunk_by_mut(|a, b| a.work == b.work) {
        if of_work.iter().all(|it| it.client.client_id == of_work[0].client.client_id && !it.is_alone) {
            of_work.iter_mut().for_each(|it| it.affects_all = false);
        }
    }
}

fn condition(node: i32, Symptom { work, client, last, age, affects_all, .. }: Symptom) -> Condition {
    let (work, error) = (work.name(), last.code.name());
    let client = format!("client {:?} at {}", client.client_id, client.host);
    let (kind, mut message) = match affects_all {
        true => {
            (&REQUESTS_FAILING, format!("broker {node} rejects all {work}, such as those of {client}, with {error}"))
        }
        false => (&CLIENT_FAILING, format!("broker {node} rejects all {work} of {client} with {error}")),
    };
    let topic = if let Subject::Resource(_, topic) = last.subject { Some(topic) } else { None };
    message.extend(topic.as_ref().map(|topic| format!(" for topic {topic}: {}", last.message)));
    let condition = topic.into_iter().fold(Condition::new(kind, message).aged(age), Condition::naming_topic);
    remedy(last.code)
        .into_iter()
        .fold(condition, |condition, remedy| condition.with_remedy(format!("{error}: {remedy}")))
}

fn remedy(error: ErrorCode) -> Option<&'static str> {
    use ErrorCode::*;
    Some(match error {
        InvalidTimestamp => "correct the clock of the broker or the client, or widen `message.timestamp.after.max.ms`",
        MessageTooLarge | RecordListTooLarge => "send smaller batches, or raise the topic's `max.message.bytes`",
        UnknownTopicOrPartition => "create the topic, or correct its name in the application",
        NotEnoughReplicas => "bring the missing replicas back, or lower the topic's `min.insync.replicas`",
        InvalidRecord => "give the records the key or the schema that the topic requires",
        InvalidSessionTimeout => {
            "put the client's `session.timeout.ms` between `group.min.session.timeout.ms` and \
             `group.max.session.timeout.ms`"
        }
        InvalidTransactionTimeout => {
            "lower the client's `transaction.timeout.ms`, or raise `transaction.max.timeout.ms`"
        }
        GroupMaxSizeReached => "stop some members, or raise the maximum size of groups",
        InconsistentGroupProtocol => "give all members a common assignor, or use another `group.id`",
        OffsetMetadataTooLarge => "commit less metadata, or raise `offset.metadata.max.bytes`",
        ProducerFenced | InvalidProducerEpoch => {
            "restart the producer, and give each instance its own `transactional.id`"
        }
        _ => return Option::None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clients::{Failure, Identity, Work};

    #[test]
    fn one_application_fails_the_check_only_if_the_broker_does_nothing_else() {
        for (clients, is_alone, fails) in [("aa", false, false), ("a", true, true), ("ab", false, true)] {
            let symptom = |id: char| Symptom {
                work: Work::Transactions,
                client: Identity { host: [127, 0, 0, 1].into(), user: None, client_id: id.to_string().into() },
                last: Failure::new(None, ErrorCode::InvalidTransactionTimeout, Subject::None, "", Default::default()),
                age: Default::default(),
                affects_all: true,
                is_alone,
            };
            let mut symptoms = Vec::from_iter(clients.chars().map(symptom));
            excuse_single_applications(&mut symptoms);
            assert!(symptoms.iter().all(|it| it.affects_all == fails), "{clients}");
        }
    }
}
