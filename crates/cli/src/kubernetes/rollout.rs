//! The pods of a release, and whether the cluster survives their rolling update.
//!
//! A StatefulSet replaces its outdated pods in descending order. It waits for each new pod, but does not look at the
//! pods that it has yet to reach, nor at those of another StatefulSet.

use std::collections::BTreeSet;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use serde_json::Value;

use super::api;
use super::layout::{Layout, Member};

/// The annotation of a pod with the checksum of its template.
const REVISION: &str = "raftsman/revision";

#[derive(Debug, Args)]
pub struct Target {
    /// The namespace of the StatefulSet.
    #[arg(long)]
    pub namespace: String,
    /// The new value of the pods' annotation raftsman/revision. Without it, the pods are not checked.
    #[arg(long, value_name = "TEXT")]
    pub revision: Option<String>,
    /// The same for dedicated controllers.
    #[arg(long, value_name = "TEXT")]
    pub controller_revision: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Ready,
    /// The node has started, so partitions may depend on it.
    Unready,
    /// The pod is missing or pending, or its node has not started.
    Down,
}

#[derive(Debug, Clone)]
pub struct Pod {
    pub name: String,
    pub member: Member,
    pub state: State,
    pub is_outdated: bool,
    /// Whether its readiness probe is `/ready`, which misses a broker that falls behind after its start.
    pub has_old_probe: bool,
}

pub struct StatefulSet {
    pub object: Value,
    /// Whether the pod template is the new one already.
    pub is_updated: bool,
    /// The pods that exist now and remain, in the order of their update.
    pub pods: Vec<Pod>,
}

impl Target {
    pub async fn stateful_set(&self, name: &str) -> Result<Option<Value>, Failure> {
        api::get(&format!("/apis/apps/v1/namespaces/{}/statefulsets/{name}", self.namespace)).await
    }

    pub fn pod_path(&self, name: &str) -> String {
        format!("/api/v1/namespaces/{}/pods/{name}", self.namespace)
    }

    /// Reads the release's StatefulSets. `brokers` is their number after the upgrade.
    pub async fn read(&self, layout: &Layout, brokers: i32) -> Result<Vec<StatefulSet>, Failure> {
        let mut sets = Vec::new();
        for (is_dedicated, revision) in [(false, &self.revision), (true, &self.controller_revision)] {
            let Some(revision) = revision else { continue };
            let Some(object) = self.stateful_set(&layout.set_name(is_dedicated)).await? else { continue };
            let wanted = if is_dedicated { layout.controllers.into() } else { i64::from(brokers) };
            let count = object["spec"]["replicas"].as_i64().unwrap_or(wanted).min(wanted);
            let mut pods = Vec::new();
            for index in (0..u16::try_from(count).unwrap_or(0)).rev() {
                let member = layout.member(is_dedicated, index);
                let name = layout.pod_name(member);
                let found = api::get(&self.pod_path(&name)).await?.unwrap_or_default();
                pods.push(Pod::of(name, member, &found, revision));
            }
            let is_updated = object["spec"]["template"]["metadata"]["annotations"][REVISION] == **revision;
            sets.push(StatefulSet { object, is_updated, pods });
        }
        Ok(sets)
    }
}

impl Pod {
    /// `object` is null if the pod is missing.
    fn of(name: String, member: Member, object: &Value, revision: &str) -> Pod {
        let named = |list: &Value, key: &str, name: &str| {
            list.as_array().into_iter().flatten().find(|it| it[key] == name).cloned().unwrap_or_default()
        };
        let status = &object["status"];
        let is_ready = named(&status["conditions"], "type", "Ready")["status"] == "True";
        let state = match named(&status["containerStatuses"], "name", "raftsman")["started"] == true {
            true if is_ready && object["metadata"]["deletionTimestamp"].is_null() => State::Ready,
            true => State::Unready,
            false => State::Down,
        };
        let container = named(&object["spec"]["containers"], "name", "raftsman");
        Pod {
            name,
            member,
            state,
            is_outdated: object["metadata"]["annotations"][REVISION] != revision,
            has_old_probe: container["readinessProbe"]["httpGet"]["path"] == "/ready",
        }
    }
}

/// The pods whose state makes the update unsafe. `behind` are the brokers that are out of sync despite their probe.
pub fn obstacles<'a>(sets: &'a [StatefulSet], behind: &BTreeSet<i32>) -> Vec<&'a Pod> {
    if !sets.iter().any(|set| !set.is_updated && set.pods.iter().any(|pod| pod.is_outdated)) {
        return Vec::new();
    }
    let is_impaired = |pod: &&Pod| pod.state != State::Ready || behind.contains(&pod.member.node_id());
    let mut found = Vec::new();
    for set in sets {
        // Impaired pods do no harm if they are replaced before any healthy pod stops, which is how a failed update is
        // corrected. Two such pods might wait for each other, so several are allowed only if they are down and are not
        // controllers.
        let is_idle = |pod: &Pod| pod.state == State::Down && !pod.member.is_controller;
        let mut replaced_first = set.pods.iter().take_while(|pod| pod.is_outdated && is_idle(pod)).count();
        if replaced_first == 0 && set.pods.first().is_some_and(|pod| pod.is_outdated) {
            replaced_first = 1;
        }
        found.extend(set.pods.iter().skip(replaced_first).filter(is_impaired));
    }
    found
}

/// The value of the override. It changes with each update of the StatefulSets, so that an override that stays in the
/// values does not apply to later upgrades.
pub fn override_token(sets: &[StatefulSet]) -> String {
    let generation: i64 = sets.iter().filter_map(|set| set.object["metadata"]["generation"].as_i64()).sum();
    let uid = sets.first().and_then(|set| set.object["metadata"]["uid"].as_str()).unwrap_or_default();
    format!("g{generation}-{}", uid.get(..4).unwrap_or(uid))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// One letter for each pod from index 0: ready, unready or down, and in upper case if it is up to date.
    fn set(pods: &str, controllers: u16) -> StatefulSet {
        let layout = Layout { stateful_set: "k".into(), domain: "d".into(), controllers, dedicated_controllers: false };
        let pod = |(index, letter): (u16, char)| {
            let (kind, member) = (letter.to_ascii_lowercase(), layout.member(false, index));
            let object = json!({
                "metadata": {"annotations": {REVISION: if letter.is_uppercase() { "new" } else { "old" }}},
                "status": {
                    "conditions": [{"type": "Ready", "status": if kind == 'r' { "True" } else { "False" }}],
                    "containerStatuses": [{"name": "raftsman", "started": kind != 'd'}],
                },
            });
            Pod::of(index.to_string(), member, &object, "new")
        };
        let mut pods = Vec::from_iter((0..).zip(pods.chars()).map(pod));
        pods.reverse();
        StatefulSet { object: Value::Null, is_updated: false, pods }
    }

    fn named(sets: &[StatefulSet], behind: &[i32]) -> String {
        obstacles(sets, &behind.iter().copied().collect()).iter().map(|pod| pod.name.as_str()).collect()
    }

    #[test]
    fn no_healthy_pod_stops_while_another_is_impaired() {
        for (pods, expected) in [
            ("rrr", ""),
            ("drr", "0"),
            ("rur", "1"),
            ("ddd", "10"),
            ("rrd", ""),
            ("rru", ""),
            ("RRd", ""),
            ("Rdr", "1"),
            ("DRR", ""),
            ("rrrdd", ""),
            ("rrruu", "3"),
            ("rrddd", "2"),
        ] {
            assert_eq!(named(&[set(pods, 3)], &[]), expected, "{pods}");
        }
        assert_eq!(named(&[set("d", 1)], &[]), "");
        assert_eq!(named(&[set("rrr", 3)], &[1]), "1");
        assert_eq!(named(&[StatefulSet { is_updated: true, ..set("drr", 3) }], &[]), "");
        assert_eq!(named(&[set("rrr", 0), StatefulSet { is_updated: true, ..set("RRD", 3) }], &[]), "2");
    }

    #[test]
    fn a_missing_pod_is_down() {
        let member = set("r", 1).pods[0].member;
        assert_eq!(Pod::of(String::new(), member, &Value::Null, "new").state, State::Down);
    }

    #[test]
    fn an_override_expires_with_the_update() {
        let token = |generation: i64| {
            let object = json!({"metadata": {"generation": generation, "uid": "3fa2b1"}});
            override_token(&[StatefulSet { object, ..set("r", 1) }])
        };
        assert_eq!([token(4), token(5)], ["g4-3fa2", "g5-3fa2"]);
    }
}
