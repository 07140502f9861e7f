use super::*;
use crate::runtime::Record as _;

const ID: &[u8] = b"\0\0\0\x01t";

fn producer(id: i64, epoch: i16) -> TransactionalProducer {
    TransactionalProducer { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
}

fn open() -> Transaction {
    Transaction {
        status: Status::Ongoing,
        producer: producer(5, 3),
        previous: None,
        next_producer_id: None,
        partitions: [("a".into(), 0), ("a".into(), 2)].into(),
        topic_ids: BTreeSet::new(),
        deferred: Vec::new(),
        timeout_ms: 60_000,
        started_ms: 1,
        updated_ms: 2,
        bumps_epoch: false,
    }
}

/// Encodes a value as Kafka does, and decodes it as a transaction.
fn decode(value: &TransactionLogValue, version: i16) -> Result<Option<Arc<Transaction>>, RecordError> {
    let bytes = versioned(value, version).unwrap();
    Ok(Record::decode(Bytes::from_static(ID), Some(bytes))?.expect("a transaction").value)
}

#[test]
fn topic_ids_and_deferred_markers_are_stored() {
    let topic_id = TopicId(raftsman_types::Uuid([1; 16]));
    let markers = |end, bumps_epoch| DeferredMarkers {
        topic_id,
        partitions: [0, 7].into(),
        producer: producer(4, 9),
        end,
        bumps_epoch,
    };
    let deferred = vec![markers(TransactionEnd::Committed, false), markers(TransactionEnd::Aborted, true)];
    for transaction in
        [Transaction { topic_ids: [("a".into(), topic_id)].into(), ..open() }, Transaction { deferred, ..open() }]
    {
        let record = Record { id: "t".into(), value: Some(Arc::new(transaction)), omits_tags: false };
        let (key, value) = record.encode().unwrap();
        assert_eq!(Record::decode(key, value).unwrap(), Some(record));
    }
}

#[test]
fn golden_bytes_are_kafkas() {
    let record = Record { id: "t".into(), value: Some(Arc::new(open())), omits_tags: false };
    let (key, value) = record.encode().unwrap();
    assert_eq!(key, ID);
    let expected = [
        &[0, 0][..],                                       // version
        &[0, 0, 0, 0, 0, 0, 0, 5, 0, 3],                   // producer id and epoch
        &[0, 0, 0xea, 0x60, 1],                            // timeout, status
        &[0, 0, 0, 1, 0, 1, b'a'],                         // topics
        &[0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 2],             // partitions
        &[0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 1], // last update, start
    ];
    assert_eq!(value.unwrap(), expected.concat());
}

/// Raftsman writes the same bytes as Kafka 4.3, plus one more tagged field that holds the client's previous epoch.
#[test]
fn a_client_with_new_epochs_is_stored_as_kafka_does() {
    let kafkas = bytes(
        "0001000000000000000800030000ea600202026103 \
         00000000000000020000000000000000020000000000000001 \
         03000800000000000000080108000000000000000902020002",
    );
    let ending = Transaction {
        status: Status::Ending(TransactionEnd::Committed),
        producer: producer(8, 3),
        previous: Some(producer(8, 2)),
        next_producer_id: Some(ProducerId(9)),
        bumps_epoch: true,
        ..open()
    };
    let record = Record { id: "t".into(), value: Some(Arc::new(ending)), omits_tags: false };
    assert_eq!(Record::decode(Bytes::from_static(ID), Some(kafkas.clone())), Ok(Some(record.clone())));
    let (_, ours) = record.encode().unwrap();
    let untagged = kafkas.len() - 25;
    let expected = [&kafkas[..untagged], &[4], &kafkas[untagged + 1..], &[4, 2, 0, 2]].concat();
    assert_eq!(ours.unwrap(), expected);
}

fn bytes(hex: &str) -> Bytes {
    let digits: Vec<u8> = hex.bytes().filter(u8::is_ascii_hexdigit).collect();
    let byte = |pair: &[u8]| u8::from_str_radix(std::str::from_utf8(pair).unwrap(), 16).unwrap();
    digits.chunks(2).map(byte).collect()
}

#[test]
fn a_value_takes_the_lowest_version_that_holds_it() {
    let version = |transaction: Transaction| {
        let record = Record { id: "t".into(), value: Some(Arc::new(transaction)), omits_tags: false };
        let (key, value) = record.encode().unwrap();
        let value = value.unwrap();
        assert_eq!(Record::decode(key, Some(value.clone())).unwrap(), Some(record));
        value[1]
    };
    assert_eq!(version(open()), 0);
    assert_eq!(version(Transaction { bumps_epoch: true, ..open() }), 1);
    assert_eq!(version(Transaction { previous: Some(producer(4, i16::MAX - 1)), ..open() }), 1);
    assert_eq!(version(Transaction { next_producer_id: Some(ProducerId(6)), ..open() }), 1);
}

/// Ending a transaction bumps the producer's epoch (KIP-890), so a retried EndTxn carries the previous epoch. Kafka
/// before 4.4 does not store that epoch, so it must be derived when a record written by Kafka is decoded.
#[test]
fn a_client_of_kafkas_coordinator_can_repeat_its_request() {
    let value = |producer_epoch, previous_producer_id, transaction_status| TransactionLogValue {
        producer_id: 5,
        previous_producer_id,
        producer_epoch,
        transaction_status,
        client_transaction_version: 2,
        ..TransactionLogValue::default()
    };
    let previous = |value: TransactionLogValue| decode(&value, 1).unwrap().unwrap().previous;
    assert_eq!(previous(value(3, 5, 2)), Some(producer(5, 2)));
    assert_eq!(previous(value(0, 4, 4)), Some(producer(4, i16::MAX - 1)));
    assert_eq!(previous(value(3, -1, 4)), Some(producer(5, 2)), "Kafka 4.0 writes no previous id");
    assert_eq!(previous(value(3, -1, 5)), None, "the abort may have fenced it");
    assert_eq!(previous(value(3, 5, 1)), None, "it has gone on");
    assert_eq!(previous(TransactionLogValue { client_transaction_version: 0, ..value(3, 5, 2) }), None);
    assert_eq!(previous(TransactionLogValue { last_producer_epoch: 1, ..value(3, 5, 0) }), Some(producer(5, 1)));
}

#[test]
fn every_state_of_kafka_loads() {
    let status = |transaction_status, version| {
        let value = TransactionLogValue {
            producer_id: 5,
            transaction_status,
            transaction_partitions: None,
            ..TransactionLogValue::default()
        };
        Ok::<_, RecordError>(decode(&value, version)?.map(|transaction| transaction.status))
    };
    for version in [0, 1] {
        let names: Vec<_> =
            (0..8).map(|number| status(number, version).unwrap().map_or("gone", Status::name)).collect();
        let expected = ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"];
        assert_eq!(names, [&expected[..], &["gone", "PrepareAbort"]].concat());
        assert_eq!(status(8, version), Err(RecordError::UnknownStatus { kind: "transaction", number: 8 }));
    }
}

#[test]
fn later_kinds_and_corruption_are_errors() {
    assert_eq!(Record::decode(Bytes::from_static(&[0, 1, 0, 0]), None), Err(RecordError::UnknownType(1)));
    let tombstone = Record { id: "t".into(), value: None, omits_tags: false };
    assert_eq!(Record::decode(Bytes::from_static(ID), None), Ok(Some(tombstone)));
    let value = |bytes| Record::decode(Bytes::from_static(ID), Some(Bytes::from_static(bytes)));
    assert_eq!(value(&[0, 2]), Err(RecordError::UnknownVersion { kind: "transaction", version: 2 }));
    assert!(matches!(value(&[0, 0, 1]), Err(RecordError::Malformed(_))));
}
