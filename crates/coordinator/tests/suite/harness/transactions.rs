//! Transcript commands for the transaction coordinator, such as `init t`, `add t producer=1.0 partitions=a-0` and
//! `commit t producer=1.0`. A producer is written as `id.epoch`.

use std::collections::BTreeSet;

use raftsman_coordinator::runtime::{TransactionEnd, TransactionalProducer};
use raftsman_coordinator::transactions::{
    AddPartitions, Call, CallResult, Filter, Markers, Partition, Record, Reply, Request, Status, TopicIds, Transaction,
    TransactionCoordinatorConfig, Transactions,
};
use raftsman_metadata::{MetadataImage, MetadataRecord};
use raftsman_protocol::Str;
use raftsman_protocol::messages::end_txn::EndTxnRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_types::{ErrorCode, ProducerEpoch, ProducerId, TopicId, WallTime};

use super::bench::{EPOCH_MS, Entry};
use super::consumer::{change, id_of as uuid_of};
use super::script::Line;
use super::story::{Scripted, code};
use super::{BenchOf, RequestOutcomeOf, SeenOf};

impl Scripted for Transactions {
    fn config(line: Option<&Line>) -> TransactionCoordinatorConfig {
        let plain = TransactionCoordinatorConfig::default();
        let Some(line) = line else { return plain };
        TransactionCoordinatorConfig {
            max_timeout_ms: line.number("max-timeout", plain.max_timeout_ms),
            id_expiration_ms: line.number("id-expiration", plain.id_expiration_ms),
            ..plain
        }
    }

    fn request(line: &Line) -> Option<(i16, Request)> {
        Some((5, request(line)?))
    }

    /// Runs a transcript command that is not a request. `id 7` or `id NETWORK_EXCEPTION` answers the coordinator's
    /// oldest pending call to allocate a producer id. `marked` answers its oldest call to write markers, optionally
    /// with `failed=a-0:NOT_LEADER_OR_FOLLOWER`. `stored t producer=7.32766` puts a record into the log and reloads the
    /// shard.
    fn run(bench: &mut BenchOf<Transactions>, line: &Line) -> Vec<SeenOf<Transactions>> {
        if line.verb == "stored" {
            let producer = parse_producer(&line.text("producer").expect("a producer"));
            bench.log.push(Entry::Record(stored(&line.subject, producer), None));
            bench.reload();
            return Vec::new();
        }
        if let Some(image) = change_topics(&bench.image, line) {
            return bench.change_topics(image);
        }
        let is_asked = |call: &Call| matches!(call, Call::ProducerId(_)) == (line.verb == "id");
        let oldest = bench.calls.iter().position(is_asked).unwrap_or_else(|| panic!("nothing waits for {}", line.verb));
        let response = match (line.verb.as_str(), bench.calls.remove(oldest)) {
            ("id", Call::ProducerId(id)) => {
                CallResult::ProducerId(id, line.subject.parse().map(ProducerId).map_err(|_| code(&line.subject)))
            }
            ("marked", Call::Markers(markers)) => marked(markers, &failures(line)),
            (unknown, _) => panic!("{unknown} is no command"),
        };
        bench.respond_to_call(response)
    }

    fn show(bench: &BenchOf<Transactions>, seen: &SeenOf<Transactions>) -> String {
        match seen {
            SeenOf::Wrote(record) => format!("write {}", show_record(record)),
            SeenOf::NotWritten(record) => format!("refused write {}", show_record(record)),
            SeenOf::Responded(request, RequestOutcomeOf::Rejected(error)) => format!("#{} refused {error}", request.0),
            SeenOf::Responded(request, RequestOutcomeOf::Reply(reply)) => {
                format!("#{} {}", request.0, show_reply(reply))
            }
            SeenOf::Called(index) => bench.calls.get(*index).map_or("call".to_owned(), show_call),
            SeenOf::Reloaded => "reloaded".to_owned(),
        }
    }
}

/// Applies a topic command to a copy of `image`. `topic a` creates a topic, `delete a` deletes it, `undelete a as=b`
/// restores it under the name `b`, and `forget a` makes the deletion final. In the last three, `a` stands for the topic
/// id.
fn change_topics(image: &MetadataImage, line: &Line) -> Option<MetadataImage> {
    if !matches!(line.verb.as_str(), "delete" | "forget" | "undelete") {
        return change(image, line);
    }
    let (mut image, topic_id) = (image.clone(), TopicId(uuid_of(&line.subject)));
    let deleted = image.deleted_topics.remove(&topic_id);
    if line.verb == "delete" {
        image.replay_record(&MetadataRecord::KeepTopic { topic_id, deleted_at: WallTime(0), expires_at: WallTime(0) });
        image.replay_record(&MetadataRecord::DeleteTopic { topic_id });
    } else if let Some(name) = line.text("as") {
        image = change(
            &image,
            &Line::parse(&format!("topic {name} id={} partitions={}", line.subject, deleted?.topic.partitions.len())),
        )?;
        image.replay_record(&MetadataRecord::MarkUndeleted { topic_id, partitions: 1 });
    }
    Some(image)
}

/// Returns the record of a transactional id whose producer has had no transaction yet.
pub fn stored(id: &Str, producer: TransactionalProducer) -> Record {
    let transaction = Transaction {
        status: Status::Empty,
        producer,
        previous: None,
        next_producer_id: None,
        partitions: BTreeSet::new(),
        topic_ids: BTreeSet::new(),
        deferred: Vec::new(),
        timeout_ms: 60_000,
        started_ms: -1,
        updated_ms: EPOCH_MS,
        bumps_epoch: false,
    };
    Record { id: id.clone(), value: Some(transaction.into()), omits_tags: false }
}

/// A call result in which all partitions except `failures` got their markers.
pub fn marked(markers: Markers, failures: &[(Partition, ErrorCode)]) -> CallResult {
    let outcome = |partition: &Partition| {
        let failure = failures.iter().find(|(failed, _)| failed == partition);
        (partition.clone(), failure.map_or(ErrorCode::None, |(_, error)| *error))
    };
    let outcomes = markers.partitions.iter().map(outcome).collect();
    CallResult::Markers(markers, outcomes)
}

pub fn request(line: &Line) -> Option<Request> {
    let id = line.subject.clone();
    let producer = line.text("producer").map_or(producer(-1, -1), |text| parse_producer(&text));
    Some(match line.verb.as_str() {
        "init" => Request::InitProducerId(InitProducerIdRequest {
            transactional_id: Some(id),
            transaction_timeout_ms: line.number("timeout", 60_000),
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            enable2_pc: line.number("2pc", false),
            keep_prepared_txn: line.number("keep-prepared", false),
        }),
        "add" | "verify" => Request::AddPartitions(AddPartitions {
            transactional_id: id,
            producer,
            partitions: line.text("partitions").iter().flat_map(|list| partitions(list)).collect(),
            topic_ids: TopicIds(
                line.text("topic")
                    .zip(line.text("id"))
                    .map(|(name, id)| (name, TopicId(uuid_of(&id))))
                    .into_iter()
                    .collect(),
            ),
            verify_only: line.verb == "verify",
            bumps_epoch: line.number("v", 5) >= 5,
        }),
        "commit" | "abort" => Request::EndTransaction(EndTxnRequest {
            transactional_id: id,
            producer_id: producer.id.0,
            producer_epoch: producer.epoch.0,
            committed: line.verb == "commit",
        }),
        "describe" => Request::Describe(id),
        "list" => Request::List(Filter {
            states: line.text("states").iter().flat_map(|list| list.split(',').map(Str::copy_from)).collect(),
            producers: line.text("ids").iter().flat_map(|list| list.split(',').map(id_of)).collect(),
            open_longer_than_ms: line.text("longer").map(|ms| ms.parse().expect("milliseconds")),
        }),
        _ => return None,
    })
}

pub fn producer(id: i64, epoch: i16) -> TransactionalProducer {
    TransactionalProducer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

fn id_of(text: &str) -> ProducerId {
    ProducerId(text.parse().expect("a producer id"))
}

fn parse_producer(text: &str) -> TransactionalProducer {
    let (id, epoch) = text.split_once('.').expect("id.epoch");
    producer(id.parse().expect("a producer id"), epoch.parse().expect("an epoch"))
}

fn partition(text: &str) -> Partition {
    let (topic, index) = text.rsplit_once('-').expect("topic-partition");
    (Str::copy_from(topic), index.parse().expect("a partition"))
}

fn partitions(list: &str) -> BTreeSet<Partition> {
    list.split(',').filter(|item| !item.is_empty()).map(partition).collect()
}

fn failures(line: &Line) -> Vec<(Partition, ErrorCode)> {
    let failure = |item: &str| {
        let (failed, error) = item.split_once(':').expect("partition:error");
        (partition(failed), code(error))
    };
    line.text("failed").iter().flat_map(|list| list.split(',').map(failure)).collect()
}

fn show_producer(producer: TransactionalProducer) -> String {
    format!("{}.{}", producer.id, producer.epoch)
}

fn show_partitions<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> String {
    partitions.into_iter().map(|(topic, index)| format!(" {topic}-{index}")).collect()
}

fn show_record(record: &Record) -> String {
    match &record.value {
        None => format!("{} tombstone", record.id),
        Some(transaction) => format!("{} {}", record.id, show_transaction(transaction)),
    }
}

fn show_transaction(transaction: &Transaction) -> String {
    let mut text = format!("{} {}", transaction.status.name(), show_producer(transaction.producer));
    if let Some(previous) = transaction.previous {
        text += &format!(" previous={}", show_producer(previous));
    }
    if let Some(next) = transaction.next_producer_id {
        text += &format!(" next={next}");
    }
    if transaction.status == Status::Empty {
        text += &format!(" timeout={}", transaction.timeout_ms);
    }
    text += &show_partitions(&transaction.partitions);
    for markers in &transaction.deferred {
        text += &format!(" deferred={:?}:{}:{:?}", markers.end, show_producer(markers.producer), markers.partitions);
    }
    text
}

fn show_call(call: &Call) -> String {
    match call {
        Call::ProducerId(id) => format!("call producer-id {id}"),
        Call::Markers(markers) => {
            let end = if markers.end == TransactionEnd::Committed { "commit" } else { "abort" };
            let producer = show_producer(markers.producer);
            format!(
                "call markers {} {end} {producer}{}",
                markers.transactional_id,
                show_partitions(&markers.partitions)
            )
        }
    }
}

fn show_reply(reply: &Reply) -> String {
    let error = |code: i16| ErrorCode::from_code(code).name();
    match reply {
        Reply::InitProducerId(init) if init.error_code != 0 => format!("init {}", error(init.error_code)),
        Reply::InitProducerId(init) => format!("init {}.{}", init.producer_id, init.producer_epoch),
        Reply::AddPartitions(outcomes) => {
            let each = outcomes.iter().map(|((topic, index), error)| format!(" {topic}-{index}:{error}"));
            format!("partitions{}", each.collect::<String>())
        }
        Reply::EndTransaction(end) if end.error_code != 0 => format!("end {}", error(end.error_code)),
        Reply::EndTransaction(end) => format!("end next={}.{}", end.producer_id, end.producer_epoch),
        Reply::Describe(found) if found.error_code != 0 => format!("describe {}", error(found.error_code)),
        Reply::Describe(found) => {
            let topics = found.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(move |partition| format!(" {}-{partition}", topic.topic))
            });
            format!(
                "describe {} {}.{} timeout={} started={}{}",
                found.transaction_state,
                found.producer_id,
                found.producer_epoch,
                found.transaction_timeout_ms,
                found.transaction_start_time_ms,
                topics.collect::<String>()
            )
        }
        Reply::Late(late) => format!("late: {:?}", late.suspicion),
        Reply::List(Err(error)) => format!("list {error}"),
        Reply::List(Ok(listed)) => {
            let each = listed
                .iter()
                .map(|listed| format!(" {}:{}:{}", listed.transactional_id, listed.producer_id, listed.state));
            format!("list{}", each.collect::<String>())
        }
    }
}
