//! Scenarios in which the producers of one partition grow.

use raftsman_protocol::Str;
use raftsman_protocol::messages::add_partitions_to_txn::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use raftsman_protocol::messages::describe_producers::{DescribeProducersRequest, DescribeProducersTopic};
use raftsman_protocol::messages::describe_transactions::DescribeTransactionsRequest;
use raftsman_protocol::messages::end_txn::EndTxnRequest;
use raftsman_protocol::messages::fetch::FetchRequest;
use raftsman_protocol::messages::init_producer_id::InitProducerIdRequest;
use raftsman_protocol::messages::list_transactions::ListTransactionsRequest;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_types::{ProducerEpoch, ProducerId};

use super::requests::{FETCH, PRODUCE, batch, fetch, new_topic, produce};
use super::trial::Needs::{Same, Tenfold};
use super::trial::Trial;
use crate::report::Result;

const TOPIC: &str = "events";

pub fn idempotent(size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(TOPIC, 1))?;
    let start = || {
        let mut producer = Producer::start(&trial, None)?;
        trial.ask(&producer.record(), PRODUCE).map(|_| producer)
    };
    let ids =
        trial.ask_all((1..size).map(|_| InitProducerIdRequest { transactional_id: None, ..Default::default() }), 4)?;
    let first_record = |id| Producer { transactional_id: None, id, epoch: 0, sequence: 0 }.record();
    trial.ask_all(ids.into_iter().map(|response| first_record(response.producer_id)), PRODUCE)?;
    let mut producer = start()?;
    trial.repeat("Produce of a known producer", Same, |_| trial.ask(&producer.record(), PRODUCE))?;
    let topics = vec![DescribeProducersTopic { name: TOPIC.into(), partition_indexes: vec![0] }];
    trial.request("DescribeProducers", Tenfold, &DescribeProducersRequest { topics }, 0)?;
    trial.times(200, "a new producer gets an id and writes a record", Same, |_| start())?;
    Ok(trial)
}

/// All transactions have a record in the same partition.
pub fn transactions(size: usize) -> Result<Trial> {
    let trial = Trial::on_one_node()?;
    trial.create(new_topic(TOPIC, 1))?;
    trial.ask(&produce(TOPIC, 1, batch(1)), PRODUCE)?;
    trial.find_coordinators()?;
    for number in 1..size {
        Producer::start(&trial, Some(format!("open-{number}").into()))?.begin(&trial)?;
    }
    let id = Str::from("measured");
    trial.repeat("InitProducerId", Same, |_| Producer::start(&trial, Some(id.clone())))?;
    let mut producer = Producer::start(&trial, Some(id.clone()))?;
    for (what, committed) in
        [("a transaction of one record commits", true), ("a transaction of one record aborts", false)]
    {
        trial.repeat(what, Same, |_| {
            producer.begin(&trial)?;
            let (producer_id, producer_epoch) = (producer.id, producer.epoch);
            trial.ask(&EndTxnRequest { transactional_id: id.clone(), producer_id, producer_epoch, committed }, 3)
        })?;
    }
    trial.request("Fetch, read_committed", Same, &FetchRequest { isolation_level: 1, ..fetch(TOPIC, 1) }, FETCH)?;
    trial.request(
        "DescribeTransactions, one",
        Same,
        &DescribeTransactionsRequest { transactional_ids: vec![id], ..Default::default() },
        0,
    )?;
    trial.request("ListTransactions", Tenfold, &ListTransactionsRequest::default(), 0)?;
    trial.idle()?;
    Ok(trial)
}

struct Producer {
    transactional_id: Option<Str>,
    id: i64,
    epoch: i16,
    sequence: i32,
}

impl Producer {
    fn start(trial: &Trial, transactional_id: Option<Str>) -> Result<Producer> {
        let request = InitProducerIdRequest { transactional_id, transaction_timeout_ms: 900_000, ..Default::default() };
        let response = trial.ask(&request, 4)?;
        let transactional_id = request.transactional_id;
        Ok(Producer { transactional_id, id: response.producer_id, epoch: response.producer_epoch, sequence: 0 })
    }

    fn record(&mut self) -> ProduceRequest {
        let batch = batch(1).producer(ProducerId(self.id), ProducerEpoch(self.epoch), self.sequence);
        self.sequence += 1;
        let request = produce(TOPIC, 1, batch.transactional(self.transactional_id.is_some()));
        ProduceRequest { transactional_id: self.transactional_id.clone(), ..request }
    }

    /// Begins a transaction, and writes a record in it.
    fn begin(&mut self, trial: &Trial) -> Result {
        let request = AddPartitionsToTxnRequest {
            transactional_id: self.transactional_id.clone().unwrap_or_default(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: vec![AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![0], ..Default::default() }],
            ..Default::default()
        };
        trial.ask(&request, 3)?;
        trial.ask(&self.record(), PRODUCE).map(drop)
    }
}
