use raftsman_client::{Client, ClientError, FeatureDescription, FeatureUpdate, FeatureUpgrade, NewTopic};
use raftsman_protocol::Str;
use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_types::ErrorCode;

use raftsman_testkit::{try_wait_until, try_wait_until_some};

use super::{Nemesis, WAIT_TIMEOUT};
use crate::chaos::fault::Target;
use crate::chaos::workload::{Waits, short_timeout};

const TOPIC_RESOURCE: i8 = 2;
/// The feature that enables records which released versions cannot replay.
const RECORDS: &str = "raftsman.metadata.version";
/// Parts of the log lines with which a node is taken for stale, or deletion is suspended.
const FALSE_ALARMS: [&str; 6] = [
    "log directory is stale",
    "stale log directory",
    "of this controller is outdated",
    "the quorum has replaced this controller",
    "has a different history",
    "deletion is suspended:",
];
const RETENTION: [&str; 2] = ["retention.ms", "7654321"];

impl Nemesis<'_> {
    /// Restarts each node in turn with the tested program. After each restart, every node must be
    /// able to forward admin requests to the active controller, whichever versions both have.
    /// New records can be enabled only after the last restart. The nodes then restart once more, with
    /// the highest feature level, and none may ever have been taken for stale.
    pub(super) fn upgrade_in_turn(&mut self) -> Result<String, String> {
        let ids: Vec<i32> = self.cluster.nodes.iter().map(|node| node.id).collect();
        let released = self.records_feature(&self.cluster.bootstrap_servers(), "its features", |_| true)?;
        for id in &ids {
            let node = self.cluster.node(*id);
            node.stop(WAIT_TIMEOUT);
            node.run_program(None);
            node.start();
            self.wait_for_full_isr()?;
            let servers: Vec<(i32, String)> =
                self.cluster.nodes.iter().map(|node| (node.id, node.client_address.to_string())).collect();
            let upgraded = self.cluster.node(*id).client_address.to_string();
            let is_last = ids.last() == Some(id);
            let highest = self.records_feature(&upgraded, "its features", |_| true)?.supported_max;
            if highest > released.supported_max {
                self.finalize(&upgraded, highest, is_last)?;
            }
            let level = if is_last { highest } else { released.finalized };
            for (asked, address) in servers {
                self.administer(&address, &format!("upgraded-{id}-asked-{asked}"))?;
                self.records_feature(&address, &format!("{RECORDS}={level}"), |feature| feature.finalized == level)?;
            }
        }
        self.restart_in_turn()?;
        self.check_health().map(|()| format!("upgraded and restarted {ids:?}"))
    }

    /// Upgrades each node in turn, finalizes nothing, and downgrades each node in turn. In every mixed cluster, each
    /// version becomes the active controller, and must serve the clients and the admin requests of every node.
    pub(super) fn upgrade_and_roll_back(&mut self, waits: &Waits) -> Result<String, String> {
        let ids: Vec<i32> = self.cluster.nodes.iter().map(|node| node.id).collect();
        let released = self.cluster.nodes[0].program().cloned();
        for (direction, program) in [("up", None), ("down", released)] {
            for index in 0..ids.len() {
                let node = self.cluster.node(ids[index]);
                node.stop(WAIT_TIMEOUT);
                node.run_program(program.clone());
                node.start();
                self.wait_for_full_isr()?;
                let (changed, unchanged) = ids.split_at(index + 1);
                for version in [changed, unchanged].into_iter().filter(|nodes| !nodes.is_empty()) {
                    let active = self.activate_one_of(version)?;
                    for node in &self.cluster.nodes {
                        let name = format!("{direction}-{index}-active-{active}-asked-{}", node.id);
                        self.administer(&node.client_address.to_string(), &name)?;
                    }
                    waits.wait_for_every_lane(WAIT_TIMEOUT)?;
                }
            }
        }
        self.check_health().map(|()| format!("upgraded and downgraded {ids:?}"))
    }

    /// Makes one of these nodes of three the active controller, and returns it.
    fn activate_one_of(&mut self, wanted: &[i32]) -> Result<i32, String> {
        for _ in 0..5 {
            let first = self.one(Target::Controller)?;
            if wanted.contains(&first) {
                return Ok(first);
            }
            self.cluster.node(first).stop(WAIT_TIMEOUT);
            // The stopped node misses this record, so it cannot win the next election.
            self.create_topic_beside();
            let second = self.one(Target::Controller)?;
            if !wanted.contains(&second) {
                self.cluster.node(second).kill();
                self.cluster.node(first).start();
                self.create_topic_beside();
            }
            self.cluster.start_nodes();
            self.wait_for_full_isr()?;
        }
        Err(format!("none of {wanted:?} stays the active controller"))
    }

    /// Waits until the cluster is healthy, and checks that no node was ever taken for stale.
    fn check_health(&self) -> Result<(), String> {
        let tools = self.cluster.tools();
        let healthy = try_wait_until("a healthy cluster", WAIT_TIMEOUT, || tools.run("health", &[]).is_ok());
        for node in &self.cluster.nodes {
            if let Some(line) = FALSE_ALARMS.iter().find_map(|alarm| node.lines_with(&[alarm]).pop()) {
                return Err(format!("node {} has raised a false alarm: {line}", node.id));
            }
        }
        healthy
    }

    /// Asks an upgraded node to finalize the level of new records, and checks whether that is
    /// allowed.
    fn finalize(&self, server: &str, level: i16, is_allowed: bool) -> Result<(), String> {
        let client = self.cluster.access().at(server).client(short_timeout()).map_err(|error| error.to_string())?;
        let update = [FeatureUpdate { name: RECORDS.to_owned(), level, upgrade: FeatureUpgrade::Upgrade }];
        let what = format!("{server} to finalize {RECORDS}");
        if is_allowed {
            return self.persist(&what, None, async || client.update_features(&update, false).await);
        }
        // The first release does not know the request.
        let rejections = [Some(ErrorCode::InvalidUpdateVersion), Some(ErrorCode::UnsupportedVersion)];
        let decided = try_wait_until_some(&what, WAIT_TIMEOUT, || {
            let result = self.runtime.block_on(client.update_features(&update, false));
            result.as_ref().err().is_none_or(|error| rejections.contains(&error.code())).then_some(result)
        })?;
        match decided {
            Ok(()) => Err(format!("{RECORDS} was finalized while nodes of the release still run")),
            Err(_) => Ok(()),
        }
    }

    /// Waits until a node describes the feature of new records as expected. Early releases lack it, which is level 0.
    fn records_feature(
        &self,
        server: &str,
        what: &str,
        is_expected: impl Fn(&FeatureDescription) -> bool,
    ) -> Result<FeatureDescription, String> {
        let client = self.cluster.access().at(server).client(short_timeout()).map_err(|error| error.to_string())?;
        try_wait_until_some(&format!("{server} to show {what}"), WAIT_TIMEOUT, || {
            let described = self.runtime.block_on(client.describe_features()).ok()?;
            Some(described.features.get(RECORDS).copied().unwrap_or_default()).filter(&is_expected)
        })
    }

    /// Creates a topic through one node, adds a partition, alters a setting and deletes the topic.
    /// Also looks up the coordinator of a new group.
    fn administer(&self, server: &str, name: &str) -> Result<(), String> {
        // A client that has not connected yet knows only this server.
        let client = self.cluster.access().at(server).client(short_timeout()).map_err(|error| error.to_string())?;
        let topic =
            NewTopic { name: name.to_owned(), partitions: Some(1), replication_factor: Some(3), ..NewTopic::default() };
        let at = |what: &str| format!("{server} to {what} {name}");
        self.persist(&at("create"), Some(ErrorCode::TopicAlreadyExists), async || {
            client.create_topic(&topic, false).await
        })?;
        self.persist(&at("add a partition to"), Some(ErrorCode::InvalidPartitions), async || {
            client.create_partitions(name, 2).await
        })?;
        self.persist(&at("change settings of"), None, async || set_retention(&client, name).await)?;
        try_wait_until_some(&at("show the settings of"), WAIT_TIMEOUT, || {
            let settings = self.runtime.block_on(client.describe_topic_configs(&[name])).ok()?;
            settings
                .concat()
                .into_iter()
                .find(|entry| entry.name == RETENTION[0] && entry.value.as_deref() == Some(RETENTION[1]))
        })?;
        self.persist(&at("coordinate group"), None, async || client.group_coordinator(name).await.map(drop))?;
        self.persist(&at("delete"), Some(ErrorCode::UnknownTopicOrPartition), async || client.delete_topic(name).await)
    }

    /// Retries a call until it succeeds. If the response of a successful attempt is lost, the next
    /// one fails with `done`.
    fn persist(
        &self,
        what: &str,
        done: Option<ErrorCode>,
        call: impl AsyncFn() -> Result<(), ClientError>,
    ) -> Result<(), String> {
        let mut last = None;
        let outcome = try_wait_until_some(what, WAIT_TIMEOUT, || match self.runtime.block_on(call()) {
            Ok(()) => Some(()),
            Err(error) if last.is_some() && done.is_some() && error.code() == done => Some(()),
            Err(error) => {
                last = Some(error);
                None
            }
        });
        outcome.map_err(|error| format!("{error}: {last:?}"))
    }
}

async fn set_retention(client: &Client, topic: &str) -> Result<(), ClientError> {
    let [key, value] = RETENTION.map(Str::from);
    let config = AlterableConfig { name: key, value: Some(value), ..AlterableConfig::default() };
    let resource = AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: Str::copy_from(topic),
        configs: vec![config],
    };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let reply = client.any_connection().await?.request(&request, 1).await?;
    match reply.responses.first().map(|response| ErrorCode::from_code(response.error_code)) {
        Some(ErrorCode::None) => Ok(()),
        code => {
            Err(ClientError::Server { code: code.unwrap_or(ErrorCode::UnknownServerError), message: topic.to_owned() })
        }
    }
}
