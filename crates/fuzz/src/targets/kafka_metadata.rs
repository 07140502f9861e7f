//! Kafka's metadata log: a snapshot or a segment, as a file or as the values of its records. What
//! can be taken over has to come back from its export.

use bytes::Bytes;
use raftsman_metadata::{Acl, ConfigResource, MetadataImage, MetadataRecord, Operation, PartitionImage, Resource};
use raftsman_protocol::messages::cluster_metadata_records::PartitionChangeRecord;
use raftsman_records::{BatchBuilder, Compression, split_batches};
use raftsman_sasl::TokenKey;
use raftsman_takeover::kraft::{KafkaMetadata, KafkaRecord, LogReader, Position, SegmentEnd, Voter};
use raftsman_takeover::{Export, ExportOptions, ImportOptions, export, import};
use raftsman_types::{BrokerId, DirectoryId, LeaderEpoch, TopicId, Uuid, WallTime};

use crate::input::Input;

const TOPIC: Uuid = Uuid([7; 16]);
const SNAPSHOT: u8 = 0;
const SEGMENT: u8 = 1;
/// Values, each after its length in one byte. They get valid checksums.
const VALUES: u8 = 2;

pub(super) fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let (form, bytes) = (input.below(3) as u8, input.all());
    let mut reader = LogReader::default();
    let read = match form {
        SNAPSHOT => reader.read_snapshot(Position { epoch: 3, end_offset: 9 }, bytes),
        SEGMENT => reader.read_segment(bytes, SegmentEnd::MayBeTorn).map(drop),
        _ => reader.read_segment(&segment_of(bytes)[..], SegmentEnd::Whole).map(drop),
    };
    let Some(image) = read.ok().and_then(|()| imported(&reader.finish())) else { return };
    let Some(exported) = exported(&image) else { return };
    let mut reader = LogReader::default();
    reader.read_snapshot(exported.position, &exported.snapshot[..]).expect("an export can be read");
    let again = imported(&reader.finish()).expect("an export can be taken over");
    assert_eq!((&again.topic_ids, &again.acls, &again.quotas), (&image.topic_ids, &image.acls, &image.quotas));
    assert_eq!((&again.scram_users, &again.tokens), (&image.scram_users, &image.tokens));
}

fn imported(kafka: &KafkaMetadata) -> Option<MetadataImage> {
    let (image, findings) = import(
        kafka,
        ImportOptions { cluster_id: "c", token_key: Some(&TokenKey::new("key")), without: &[BrokerId(2)].into() },
    );
    findings.obstacles.is_empty().then_some(image)
}

fn exported(image: &MetadataImage) -> Option<Export> {
    let endpoints = vec![("CONTROLLER".to_owned(), "host".to_owned(), 9093)];
    let voters = [Voter { node_id: BrokerId(1), directory_id: DirectoryId(TOPIC), endpoints }];
    export(image, ExportOptions { voters: &voters, may_upgrade: true, now: WallTime(1) }).ok()
}

fn segment_of(mut values: &[u8]) -> Bytes {
    let mut batch = BatchBuilder::new(Compression::None);
    while let [length, rest @ ..] = values {
        let value;
        (value, values) = rest.split_at(rest.len().min(usize::from(*length)));
        batch.append(0, None, Some(value), &[]);
    }
    batch.build(0, LeaderEpoch(1))
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let state = PartitionImage {
        replicas: vec![BrokerId(1)],
        isr: vec![BrokerId(1)],
        directories: vec![DirectoryId(TOPIC)],
        ..PartitionImage::default()
    };
    let records = [
        MetadataRecord::CreateTopic { name: "t".into(), topic_id: TopicId(TOPIC) },
        MetadataRecord::CreatePartition { topic_id: TopicId(TOPIC), partition: 0, state: state.into() },
        MetadataRecord::SetConfig {
            resource: ConfigResource::topic("t"),
            key: "retention.ms".into(),
            value: Some("1".into()),
        },
        MetadataRecord::CreateAcl { id: TOPIC, acl: Acl::allow("ann", Operation::Read, Resource::Topic("t")).into() },
    ];
    let snapshot = exported(&MetadataImage::from_snapshot(5, records)).expect("the image can be exported").snapshot;
    let batches = split_batches(snapshot.clone(), false).flatten().filter(|batch| !batch.is_control());
    let values = batches.flat_map(|batch| batch.records()).flatten().filter_map(|record| record.value);
    let change = PartitionChangeRecord { topic_id: TOPIC, leader: 1, ..PartitionChangeRecord::default() };
    let change = KafkaRecord::PartitionChange(change).encode(2).expect("the version has these fields");
    let values: Vec<u8> =
        values.chain([change]).flat_map(|value| [&[value.len() as u8][..], &value].concat()).collect();
    let forms = [(SNAPSHOT, snapshot), (SEGMENT, segment_of(&values)), (VALUES, values.into())];
    forms.map(|(form, bytes)| [&[form][..], &bytes].concat()).into()
}
