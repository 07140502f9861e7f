//! A transactional application that copies records from one topic to another. Any error fails the test.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::thread::JoinHandle;
use std::time::Duration;

use raftsman_client::{
    Client, ClientError, ClientOptions, ConsumerOptions, GroupConsumer, GroupOptions, OffsetReset, Producer,
    ProducerOptions, ProducerRecord, TransactionOptions, TransactionalProducer,
};
use raftsman_testkit::{Access, WAIT_TIMEOUT, read_committed_log, wait_until};
use raftsman_types::TopicPartition;

pub const INPUT: &str = "input";
pub const OUTPUT: &str = "output";
const ID: &str = "application";

pub struct Application {
    access: Access,
    /// The number of copied records. The thread ends once it holds the only reference.
    copied: Arc<AtomicUsize>,
    thread: JoinHandle<()>,
}

impl Application {
    /// Continues after `copied` records.
    pub fn start(access: Access, copied: usize) -> Application {
        let copied = Arc::new(AtomicUsize::new(copied));
        let (own_access, own_copied) = (access.clone(), copied.clone());
        let thread = std::thread::spawn(move || {
            let copying = async { copy(own_access.client(ClientOptions::default())?, &own_copied).await };
            block_on(copying).expect("the application gets no error");
        });
        let application = Application { access, copied, thread };
        application.wait_for_progress();
        application
    }

    pub fn wait_for_progress(&self) -> usize {
        let wanted = self.copied.load(SeqCst) + 3;
        wait_until("the application to commit transactions", WAIT_TIMEOUT, || {
            assert!(!self.thread.is_finished(), "the application has failed");
            self.copied.load(SeqCst) >= wanted
        });
        wanted
    }

    /// Stops the application, checks that it has copied each record exactly once, and returns their number.
    pub fn finish(self) -> usize {
        let at_least = self.wait_for_progress();
        drop(self.copied);
        self.thread.join().expect("the application does not fail");
        let read = |topic| {
            let found = block_on(read_committed_log(self.access.clone(), topic, 1, WAIT_TIMEOUT));
            Vec::from_iter(found.expect("the topic is readable").into_iter().map(|record| record.name))
        };
        let input = read(INPUT);
        assert_eq!(input, Vec::from_iter((0..input.len().max(at_least)).map(|number| number.to_string())));
        wait_until("the last transaction marker", WAIT_TIMEOUT, || read(OUTPUT).len() >= input.len());
        assert_eq!(read(OUTPUT), input);
        input.len()
    }
}

fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts").block_on(future)
}

async fn copy(client: Client, copied: &Arc<AtomicUsize>) -> Result<(), ClientError> {
    let source = Producer::new(client.clone(), ProducerOptions::default());
    let options = TransactionOptions { transactional_id: ID.to_owned(), ..TransactionOptions::default() };
    let mut producer = TransactionalProducer::start(client.clone(), options).await?;
    let group = GroupOptions { group_id: ID.to_owned(), auto_commit: false, ..GroupOptions::default() };
    let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, read_committed: true, ..Default::default() };
    let mut consumer = GroupConsumer::new(client, vec![INPUT.into()], group, options);
    let record = |topic: &str, value| ProducerRecord { topic: topic.into(), value, ..ProducerRecord::default() };
    while Arc::strong_count(copied) > 1 {
        let number = copied.load(SeqCst);
        source.send(record(INPUT, Some(number.to_string().into()))).await?.await?;
        let received = consumer.poll(WAIT_TIMEOUT).await?;
        assert_eq!(Vec::from_iter(received.iter().map(|record| record.offset)), [number as i64]);
        if number.is_multiple_of(5) {
            let mut aborted = producer.begin().await?;
            aborted.send(record(OUTPUT, Some("aborted".into()))).await?.await?;
            aborted.abort().await?;
        }
        let mut transaction = producer.begin().await?;
        transaction.send(record(OUTPUT, received[0].value.clone())).await?.await?;
        let offsets = BTreeMap::from([(TopicPartition { topic: INPUT.into(), partition: 0 }, number as i64 + 1)]);
        transaction.send_offsets(&consumer.group_metadata(), &offsets).await?;
        transaction.commit().await?;
        copied.fetch_add(1, SeqCst);
        assert!(consumer.poll(Duration::from_millis(50)).await?.is_empty());
    }
    consumer.close().await
}
