//! Topics that validate schemas, with the registry's API and whole producers.

use std::sync::Arc;

use raftsman_client::{
    ClientError, ClientOptions, NewTopic, Producer, ProducerOptions, ProducerRecord, TransactionOptions,
    TransactionalProducer,
};
use raftsman_records::Compression;
use raftsman_testkit::{WAIT_TIMEOUT, read_committed_log, wait_until};
use raftsman_types::ErrorCode;

use super::rig::RegistryCluster;

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"paid","type":"boolean"}]}"#;

fn order(partition: i32, id: i32, payload: &[u8]) -> ProducerRecord {
    let value = Some([&[0][..], &id.to_be_bytes(), payload].concat().into());
    ProducerRecord { topic: Arc::from("orders"), partition: Some(partition), value, ..ProducerRecord::default() }
}

async fn write(producer: &Producer, record: ProducerRecord) -> Result<Option<i64>, ClientError> {
    Ok(producer.send(record).await?.await?.offset)
}

#[track_caller]
fn assert_rejected(error: &ClientError, words: &str) {
    assert!(error.code() == Some(ErrorCode::InvalidRecord) && error.to_string().contains(words), "{error}");
}

#[test]
fn every_leader_takes_a_schema_once_it_is_registered_and_producers_go_on_after_a_rejection() {
    let registry = RegistryCluster::start(3, &[]);
    let (tools, access) = (registry.cluster.tools(), registry.cluster.access());
    let switches = ["confluent.value.schema.validation", "schema.validation.payload"];
    tools.create(&NewTopic {
        name: "orders".to_owned(),
        assignments: vec![vec![1], vec![2], vec![3]],
        configs: switches.map(|name| (name.to_owned(), "true".to_owned())).into(),
        ..NewTopic::default()
    });
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let client = runtime.block_on(access.connect(ClientOptions::default())).unwrap();
    let options = ProducerOptions { is_idempotent: true, compression: Compression::Zstd, ..ProducerOptions::default() };
    let producer = Producer::new(client.clone(), options);
    for partition in 0..3 {
        let rejection = runtime.block_on(write(&producer, order(partition, 1, &[1]))).unwrap_err();
        assert_rejected(&rejection, "schema 1, which is not registered under orders-value");
    }
    let id = registry.register("orders-value", "AVRO", ORDER);
    runtime.block_on(async {
        for partition in 0..3 {
            assert_eq!(write(&producer, order(partition, id, &[1])).await.unwrap(), Some(0));
            assert_rejected(&write(&producer, order(partition, id, &[])).await.unwrap_err(), "paid");
            assert_eq!(write(&producer, order(partition, id, &[0])).await.unwrap(), Some(1));
        }

        let options = TransactionOptions { transactional_id: "shop".to_owned(), ..TransactionOptions::default() };
        let mut transactional = TransactionalProducer::start(client, options).await.unwrap();
        let mut transaction = transactional.begin().await.unwrap();
        transaction.send(order(0, id, &[1])).await.unwrap().await.unwrap();
        drop(transaction.send(order(0, id + 1, &[1])).await.unwrap());
        let Err(ClientError::Aborted { cause }) = transaction.commit().await else { panic!("it is not aborted") };
        assert_rejected(&cause, "not registered");
        let mut transaction = transactional.begin().await.unwrap();
        drop(transaction.send(order(0, id, &[0])).await.unwrap());
        transaction.commit().await.unwrap();
    });
    let committed = || runtime.block_on(read_committed_log(access.clone(), "orders", 3, WAIT_TIMEOUT)).unwrap().len();
    wait_until("the commit's marker", WAIT_TIMEOUT, || committed() == 7);
}
