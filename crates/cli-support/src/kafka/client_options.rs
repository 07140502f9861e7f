//! Kafka's properties of producers, consumers and groups as options of our client.

use std::time::Duration;

use raftsman_client::{
    Acks, Assignor, ClientOptions, ConsumerOptions, GroupOptions, GroupProtocol, OffsetReset, Partitioner,
    ProducerOptions,
};
use raftsman_records::Compression;
use raftsman_settings::syntax::parse_duration;

use super::{ClientProperties, class_name};
use crate::failure::Failure;
use crate::output::complain;

impl ClientProperties {
    /// The options of a producer and of its client.
    ///
    /// # Errors
    /// A value is invalid, or requires a Java class.
    pub fn producer_options(&self, client_id: &str) -> Result<(ClientOptions, ProducerOptions), Failure> {
        self.reject_interceptors()?;
        let mut client = self.client_options(client_id)?;
        client.allow_auto_topic_creation = true;
        client.api_timeout = self.millis("max.block.ms")?.unwrap_or(client.api_timeout);
        let defaults = ProducerOptions::default();
        let acks = self.parsed("acks", "0, 1, -1 or all", acks)?.unwrap_or(defaults.acks);
        let codecs = "none, gzip, snappy, lz4 or zstd";
        let producer = ProducerOptions {
            acks,
            is_idempotent: acks == Acks::All && self.boolean("enable.idempotence")?.unwrap_or(true),
            batch_bytes: self.number("batch.size")?.unwrap_or(defaults.batch_bytes),
            linger: self.millis("linger.ms")?.unwrap_or(defaults.linger),
            compression: self.parsed("compression.type", codecs, codec)?.unwrap_or(defaults.compression),
            delivery_timeout: self.millis("delivery.timeout.ms")?.unwrap_or(defaults.delivery_timeout),
            request_timeout: client.request_timeout,
            retries: self.number("retries")?.unwrap_or(defaults.retries),
            max_request_bytes: self.number("max.request.size")?.unwrap_or(defaults.max_request_bytes),
            partitioner: self.partitioner()?,
        };
        Ok((client, producer))
    }

    fn partitioner(&self) -> Result<Partitioner, Failure> {
        let expected = "Kafka's RoundRobinPartitioner, UniformStickyPartitioner or DefaultPartitioner";
        let class = self.parsed("partitioner.class", expected, |class| match class_name(class) {
            "RoundRobinPartitioner" => Some(Partitioner::RoundRobin),
            "UniformStickyPartitioner" => Some(Partitioner::Sticky),
            "DefaultPartitioner" | "" => Some(Partitioner::ByKey),
            _ => None,
        })?;
        Ok(match class.unwrap_or_default() {
            Partitioner::ByKey if self.boolean("partitioner.ignore.keys")? == Some(true) => Partitioner::Sticky,
            partitioner => partitioner,
        })
    }

    /// The options of a consumer.
    ///
    /// # Errors
    /// A value is invalid, or requires a Java class.
    pub fn consumer_options(&self) -> Result<ConsumerOptions, Failure> {
        self.reject_interceptors()?;
        let defaults = ConsumerOptions::default();
        let resets = "earliest, latest, none or by_duration:PT1H";
        let is_committed = |level: &str| match level.to_ascii_lowercase().as_str() {
            "read_committed" => Some(true),
            "read_uncommitted" => Some(false),
            _ => None,
        };
        let read_committed = self.parsed("isolation.level", "read_committed or read_uncommitted", is_committed)?;
        Ok(ConsumerOptions {
            max_wait: self.millis("fetch.max.wait.ms")?.unwrap_or(defaults.max_wait),
            min_bytes: self.number("fetch.min.bytes")?.unwrap_or(defaults.min_bytes),
            max_bytes: self.number("fetch.max.bytes")?.unwrap_or(defaults.max_bytes),
            partition_max_bytes: self.number("max.partition.fetch.bytes")?.unwrap_or(defaults.partition_max_bytes),
            offset_reset: self.parsed("auto.offset.reset", resets, offset_reset)?.unwrap_or(defaults.offset_reset),
            read_committed: read_committed.unwrap_or(defaults.read_committed),
            ..defaults
        })
    }

    /// The options of a member of the group that `group.id` names.
    ///
    /// # Errors
    /// A value is invalid, or requires a Java class.
    pub fn group_options(&self) -> Result<GroupOptions, Failure> {
        let defaults = GroupOptions::default();
        let mut options = GroupOptions {
            group_id: self.get("group.id").unwrap_or_default().to_owned(),
            instance_id: self.get("group.instance.id").map(str::to_owned),
            rebalance_timeout: self.millis("max.poll.interval.ms")?.unwrap_or(defaults.rebalance_timeout),
            auto_commit: self.boolean("enable.auto.commit")?.unwrap_or(defaults.auto_commit),
            auto_commit_interval: self.millis("auto.commit.interval.ms")?.unwrap_or(defaults.auto_commit_interval),
            ..defaults
        };
        let is_new = |name: &str| ["classic", "consumer"].iter().position(|known| name.eq_ignore_ascii_case(known));
        if self.parsed("group.protocol", "classic or consumer", is_new)? == Some(1) {
            options.protocol = GroupProtocol::Consumer(self.get("group.remote.assignor").map(str::to_owned));
            return Ok(options);
        }
        let expected = "Kafka's RangeAssignor or RoundRobinAssignor among the classes";
        let classes = self.get("partition.assignment.strategy").unwrap_or_default();
        if assignor(classes).is_none() && classes.split(',').any(|class| class.trim().ends_with("StickyAssignor")) {
            complain!("WARN partition.assignment.strategy={classes} has no effect: this tool assigns ranges");
        } else if let Some(assignor) = self.parsed("partition.assignment.strategy", expected, assignor)? {
            options.protocol = GroupProtocol::Classic(assignor);
        }
        options.session_timeout = self.millis("session.timeout.ms")?.unwrap_or(options.session_timeout);
        options.heartbeat_interval = self.millis("heartbeat.interval.ms")?.unwrap_or(options.heartbeat_interval);
        Ok(options)
    }

    /// Rejects `transactional.id`, for tools that do not produce transactionally.
    ///
    /// # Errors
    /// There is a `transactional.id`.
    pub fn reject_transactions(&self) -> Result<(), Failure> {
        let expected = "none, because this tool writes no transactions; kafka-producer-perf-test does";
        self.parsed("transactional.id", expected, |id| id.is_empty().then_some(())).map(drop)
    }

    /// Rejects `interceptor.classes`. Interceptors may change records, so it is not safe to continue without them.
    /// Confluent's monitoring interceptors change nothing, so they are ignored with a warning.
    ///
    /// # Errors
    /// Other interceptors are configured.
    pub fn reject_interceptors(&self) -> Result<(), Failure> {
        let classes = self.get("interceptor.classes").unwrap_or_default();
        if classes.split(',').all(|class| class.trim().starts_with("io.confluent.monitoring.")) {
            complain!("WARN interceptor.classes={classes} has no effect: this tool is not monitored");
            return Ok(());
        }
        let expected = "none, because Java classes cannot be loaded";
        self.parsed("interceptor.classes", expected, |classes| classes.is_empty().then_some(())).map(drop)
    }
}

fn acks(text: &str) -> Option<Acks> {
    match text.to_ascii_lowercase().as_str() {
        "0" => Some(Acks::None),
        "1" => Some(Acks::Leader),
        "-1" | "all" => Some(Acks::All),
        _ => None,
    }
}

fn codec(text: &str) -> Option<Compression> {
    match text.to_ascii_lowercase().as_str() {
        "none" => Some(Compression::None),
        "gzip" => Some(Compression::Gzip),
        "snappy" => Some(Compression::Snappy),
        "lz4" => Some(Compression::Lz4),
        "zstd" => Some(Compression::Zstd),
        _ => None,
    }
}

fn offset_reset(text: &str) -> Option<OffsetReset> {
    match text.to_ascii_lowercase().as_str() {
        "earliest" => Some(OffsetReset::Earliest),
        "latest" => Some(OffsetReset::Latest),
        "none" => Some(OffsetReset::Fail),
        other => {
            let ms = parse_duration(other.strip_prefix("by_duration:")?)?;
            Some(OffsetReset::Within(Duration::from_millis(ms.try_into().ok()?)))
        }
    }
}

/// The first assignor in the list that our client implements.
fn assignor(classes: &str) -> Option<Assignor> {
    classes.split(',').find_map(|class| match class_name(class) {
        "RangeAssignor" => Some(Assignor::Range),
        "RoundRobinAssignor" => Some(Assignor::RoundRobin),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(line: &str) -> ClientProperties {
        let flags: Vec<_> = line.split(' ').map(|pair| crate::kafka::key_value(pair).unwrap()).collect();
        ClientProperties::read(None, &flags).unwrap()
    }

    #[test]
    fn properties_of_a_producer_work() {
        let partitioner = |line: &str| properties(line).producer_options("x").unwrap().1.partitioner;
        let class = "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner";
        assert_eq!(partitioner(class), Partitioner::RoundRobin);
        assert_eq!(partitioner("partitioner.ignore.keys=TRUE"), Partitioner::Sticky);
        let given =
            properties("acks=1 enable.idempotence=true retries=0 max.request.size=9 max.block.ms=7 buffer.memory=1");
        let (client, producer) = given.producer_options("x").unwrap();
        assert_eq!((client.api_timeout.as_millis(), producer.retries, producer.max_request_bytes), (7, 0, 9));
        assert_eq!(given.unused(), ["buffer.memory", "enable.idempotence"]);
    }

    #[test]
    fn properties_of_a_consumer_work() {
        let given = properties("auto.offset.reset=by_duration:PT1S enable.auto.commit=FALSE group.protocol=CONSUMER");
        assert_eq!(given.consumer_options().unwrap().offset_reset, OffsetReset::Within(Duration::from_secs(1)));
        let group = given.group_options().unwrap();
        assert_eq!((group.auto_commit, group.protocol), (false, GroupProtocol::Consumer(None)));
        let group = properties("partition.assignment.strategy=StickyAssignor,RoundRobinAssignor").group_options();
        assert_eq!(group.unwrap().protocol, GroupProtocol::Classic(Assignor::RoundRobin));
    }

    #[test]
    fn what_cannot_work_is_rejected_by_name() {
        for line in [
            "partitioner.class=com.example.RoundRobinPartitioner",
            "interceptor.classes=com.example.Mask",
            "acks=2",
            "compression.type=rar",
            "enable.idempotence=yes",
            "isolation.level=committed",
            "auto.offset.reset=smallest",
            "group.protocol=streams",
            "partition.assignment.strategy=com.example.Mine",
        ] {
            let given = properties(line);
            let all = given.producer_options("x").and(given.consumer_options()).and(given.group_options());
            assert!(all.unwrap_err().to_string().starts_with(line), "{line}");
        }
    }
}
