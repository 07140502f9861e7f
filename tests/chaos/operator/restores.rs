//! Restores of one topic and of the whole cluster.

use raftsman_client::OffsetAt;
use raftsman_testkit::{PATIENCE, wait_until};

use super::actions::Operator;
use super::checks::check_leader;
use super::machines::{Machines, bucket_url};
use super::model::{Isolation, Model};
use super::plan::{TOPICS, Topic};
use super::requests::Attempt;

impl Operator {
    /// Restores and checks copies of a topic until one has all its records. An open transaction may
    /// hold the backup back; then one copy is enough.
    pub fn restore_copy(&mut self, topic: Topic) {
        let cluster_id = self.wait_for_backup();
        wait_until(&format!("a backup of all records of {topic}"), PATIENCE, || {
            let name = format!("{topic}-copy-{}", self.next_id());
            self.requests.retry("a restore", async |_| self.restore(&cluster_id, &["--topic", topic, "--as", &name]));
            let (end, model) = (self.check_restored(topic, &name).end(), &self.topics[topic]);
            self.requests.tools.delete_topic(&name);
            self.backed_up = Some((topic, end));
            end == model.end() || model.stable_end() < model.end()
        });
    }

    /// Replaces all disks and restores the cluster. The models continue from the restored state.
    pub fn restore_cluster(&mut self, machines: &mut Machines) {
        let cluster_id = self.wait_for_backup();
        self.transactions.clear();
        machines.replace_all_disks();
        self.requests.retry("a restore", async |_| self.restore(&cluster_id, &[]));
        self.topics = TOPICS.map(|topic| (topic, self.check_restored(topic, topic))).into();
        if let Some((topic, earlier)) = self.backed_up.take() {
            let end = self.topics[topic].end();
            assert!(
                end >= earlier,
                "topic {topic} is restored up to offset {end}; an earlier backup reached {earlier}"
            );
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
        let source = ["--from", &bucket_url(&self.folder), &format!("--cluster-id={cluster_id}")];
        Ok(self.requests.tools.run("restore", &[&source, arguments].concat())?)
    }

    fn check_restored(&self, original: Topic, name: &str) -> Model {
        let end = self.requests.offset(name, OffsetAt::Latest);
        let committed = self.requests.read(name, Isolation::Committed, end);
        let model = self.topics[original].restored(end, &committed).unwrap_or_else(|why| panic!("topic {name}: {why}"));
        check_leader(&self.requests, name, &model, end);
        model
    }
}
