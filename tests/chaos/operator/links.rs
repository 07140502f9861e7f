//! Cluster links between the cluster under test and a second cluster, in both directions.

use raftsman_client::OffsetAt;
use raftsman_protocol::messages::alter_link::AlterLinkRequest;
use raftsman_types::TopicPartition;

use super::actions::Operator;
use super::checks::check_leader;
use super::requests::{Requests, list_offset, partitions};
use super::steps::{Shape, Topic};
use super::writing::Write;

const LINK: &str = "model";

impl Operator {
    fn standby(&self) -> &Requests {
        self.standby.as_ref().expect("a plan with links has a second cluster")
    }

    pub fn link_away(&mut self, topic: Topic) {
        // Otherwise every fault and clock jump would stop the link with `tombstones-missed`.
        self.keep_tombstones(topic, true);
        self.settle();
        create(self.standby(), &self.requests, topic);
    }

    pub fn await_copy(&self, topic: Topic) {
        partitions(topic, &self.topics[topic]).for_each(|(at, _)| catch_up(self.standby(), &self.requests, &at));
    }

    pub fn switch_away(&self, topic: Topic, is_failover: bool) {
        let standby = self.standby();
        if is_failover {
            self.await_copy(topic);
        }
        switch(standby, is_failover);
        for (at, model) in partitions(topic, &self.topics[topic]) {
            check_leader(standby, &at, &model.linked(), standby.offset(&at, OffsetAt::Latest));
        }
    }

    pub fn link_back(&mut self, topic: Topic, recopies: bool) {
        for (at, index) in partitions(topic, 0..self.topics[topic].len()) {
            let records = Write::new(self.next_id(), at, 0, 30, Shape::Overwrites).send(self.standby());
            let model = &mut self.models(topic)[index];
            *model = model.linked();
            model.append(records, 30, None);
        }
        // The link copies the second cluster's offsets, which may be older.
        self.offsets.allow_older(topic);
        create(&self.requests, self.standby(), topic);
        // A coordinator that restarts may repeat a transaction marker after the promotion.
        let state = wait_for_topic(&self.requests, &["following", "failed"]);
        if recopies || state == "failed" {
            send(&self.requests, &AlterLinkRequest { topics: vec![topic.into()], ..request("recopy") });
            wait_for_topic(&self.requests, &["following"]);
        }
        self.settle();
        partitions(topic, &self.topics[topic]).for_each(|(at, _)| catch_up(&self.requests, self.standby(), &at));
    }

    pub fn switch_back(&self, topic: Topic, is_failover: bool) {
        switch(&self.requests, is_failover);
        self.standby().tools.delete_topic(topic);
        self.keep_tombstones(topic, false);
    }
}

fn request(action: &'static str) -> AlterLinkRequest {
    AlterLinkRequest { name: LINK.into(), action: action.into(), ..Default::default() }
}

fn send(cluster: &Requests, request: &AlterLinkRequest) {
    cluster.retry(&format!("link {}", request.action), async |client| Ok(client.alter_link(request).await?));
}

fn create(destination: &Requests, source: &Requests, topic: Topic) {
    let bootstrap_servers = source.access.servers.clone().into();
    send(destination, &AlterLinkRequest { bootstrap_servers, topic_pattern: topic.into(), ..request("create") });
}

fn wait_for_topic(cluster: &Requests, states: &[&str]) -> String {
    cluster.retry(&format!("a mirror topic in one of the states {states:?}"), async |client| {
        let links = client.describe_links(Some(LINK)).await?;
        let topic = links.iter().flat_map(|link| &link.topics).find(|topic| states.contains(&&*topic.state));
        Ok(topic.ok_or_else(|| format!("{links:?}"))?.state.to_string())
    })
}

fn catch_up(destination: &Requests, source: &Requests, partition: &TopicPartition) {
    let [start, end] = [OffsetAt::Earliest, OffsetAt::Latest].map(|at| source.offset(partition, at));
    destination.retry(&format!("a copy of {partition} with the offsets {start}..{end}"), async |client| {
        let links = client.describe_links(Some(LINK)).await?;
        let mut partitions = links.iter().flat_map(|link| &link.topics).flat_map(|topic| &topic.partitions);
        let has_end = partitions.any(|it| it.index == partition.partition && it.lag == 0 && it.end_offset >= end);
        if has_end && list_offset(client, partition, OffsetAt::Earliest).await? >= start {
            Ok(())
        } else {
            Err(format!("{links:?}").into())
        }
    });
}

fn switch(cluster: &Requests, is_failover: bool) {
    send(cluster, &request(if is_failover { "failover" } else { "promote" }));
    wait_for_topic(cluster, &["promoted", "failed-over"]);
    send(cluster, &request("delete"));
}
