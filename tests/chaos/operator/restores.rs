//! Restores of one topic and of the whole cluster.

use raftsman_client::OffsetAt;
use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::actions::Operator;
use super::checks::check_leader;
use super::machines::{Machines, bucket_url};
use super::model::{Isolation, Model};
use super::plan::TOPICS;
use super::requests::{Attempt, partitions};
use super::steps::Topic;

impl Operator {
    /// Restores and checks copies of a topic until one has all its records. An open transaction may
    /// hold the backup back; then one copy is enough.
    pub fn restore_copy(&mut self, topic: Topic) {
        let cluster_id = self.wait_for_backup();
        wait_until(&format!("a backup of all records of {topic}"), WAIT_TIMEOUT, || {
            let name = format!("{topic}-copy-{}", self.next_id());
            self.requests.retry("a restore", async |_| self.restore(&cluster_id, &["--topic", topic, "--as", &name]));
            let ends = Vec::from_iter(self.check_restored(topic, &name).iter().map(Model::end));
            self.requests.tools.delete_topic(&name);
            let is_done = |(end, model): (&i64, &Model)| *end == model.end() || model.stable_end() < model.end();
            self.backed_up.insert((topic, ends)).1.iter().zip(&self.topics[topic]).all(is_done)
        });
    }

    /// Replaces all disks and restores the cluster. The models continue from the restored state.
    pub fn restore_cluster(&mut self, machines: &mut Machines) {
        let cluster_id = self.wait_for_backup();
        self.transactions.clear();
        TOPICS.into_iter().for_each(|topic| self.coverage.end_topic(topic));
        machines.replace_all_disks();
        self.requests.retry("a restore", async |_| self.restore(&cluster_id, &[]));
        self.topics = TOPICS.map(|topic| (topic, self.check_restored(topic, topic))).into();
        TOPICS.into_iter().for_each(|topic| self.offsets.allow_older(topic));
        if let Some((topic, earlier)) = self.backed_up.take() {
            for (at, (end, earlier)) in partitions(topic, self.topics[topic].iter().map(Model::end).zip(earlier)) {
                assert!(end >= earlier, "{at} is restored up to offset {end}; an earlier backup reached {earlier}");
            }
        }
    }

    /// Waits until the newest backup is complete, and has the current topics and settings.
    /// Returns the cluster's id.
    fn wait_for_backup(&mut self) -> String {
        let marker = format!("marker-{}", self.next_id());
        self.requests.tools.create_topic(&marker, 1, 2);
        let cluster_id = self.requests.retry("a backup of the current metadata", async |client| {
            let cluster_id = client.describe_cluster().await?.cluster_id;
            let listed = self.restore(&cluster_id, &["--list"])?;
            if !listed.contains(&marker) {
                return Err(listed.into());
            }
            self.restore(&cluster_id, &["--verify"]).map(|_| cluster_id)
        });
        self.requests.tools.delete_topic(&marker);
        cluster_id
    }

    fn restore(&self, cluster_id: &str, arguments: &[&str]) -> Attempt<String> {
        let source = ["--from", &bucket_url(&self.directory), &format!("--cluster-id={cluster_id}")];
        Ok(self.requests.tools.run("restore", &[&source, arguments].concat())?)
    }

    fn check_restored(&self, original: Topic, name: &str) -> Vec<Model> {
        let restored = partitions(name, &self.topics[original]).map(|(at, model)| {
            let end = self.requests.offset(&at, OffsetAt::Latest);
            let committed = self.requests.read(&at, Isolation::Committed, end);
            let model = model.restored(end, &committed).unwrap_or_else(|why| panic!("{at}: {why}"));
            check_leader(&self.requests, &at, &model, end);
            model
        });
        restored.collect()
    }
}
