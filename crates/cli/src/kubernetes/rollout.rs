//! The pods of a release, whether the cluster survives their rolling update, and which of them restarts next.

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
    /// The new value of the pods' annotation raftsman/revision.
    #[arg(long, value_name = "TEXT")]
    pub revision: String,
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
    /// Whether the pod differs from the one in the new values.
    pub is_outdated: bool,
    /// Whether the pod differs from its StatefulSet's template, and has not been deleted yet.
    pub must_restart: bool,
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
        for (is_dedicated, revision) in [(false, Some(&self.revision)), (true, self.controller_revision.as_ref())] {
            let Some(revision) = revision else { continue };
            let Some(object) = self.stateful_set(&layout.set_name(is_dedicated)).await? else { continue };
            let wanted = if is_dedicated { layout.controllers.into() } else { i64::from(brokers) };
            let count = object["spec"]["replicas"].as_i64().unwrap_or(wanted).min(wanted);
            let mut pods = Vec::new();
            for index in (0..u16::try_from(count).unwrap_or(0)).rev() {
                let member = layout.member(is_dedicated, index);
                let name = layout.pod_name(member);
                let found = api::get(&self.pod_path(&name)).await?.unwrap_or_default();
                pods.push(Pod::of(name, member, &found, revision, &object["status"]["updateRevision"]));
            }
            let is_updated = object["spec"]["template"]["metadata"]["annotations"][REVISION] == **revision;
            sets.push(StatefulSet { object, is_updated, pods });
        }
        Ok(sets)
    }
}

impl StatefulSet {
    /// Whether Kubernetes creates pods from the current template.
    pub fn is_observed(&self) -> bool {
        self.object["status"]["observedGeneration"] == self.object["metadata"]["generation"]
    }
}

impl Pod {
    /// `object` is null if the pod is missing.
    fn of(name: String, member: Member, object: &Value, revision: &str, template_hash: &Value) -> Pod {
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
        Pod {
            name,
            member,
            state,
            is_outdated: object["metadata"]["annotations"][REVISION] != revision,
            must_restart: !object.is_null()
                && object["metadata"]["deletionTimestamp"].is_null()
                && object["metadata"]["labels"]["controller-revision-hash"] != *template_hash,
        }
    }
}

/// The pods whose state makes the update unsafe.
pub fn obstacles(sets: &[StatefulSet]) -> Vec<&Pod> {
    if !sets.iter().any(|set| !set.is_updated && set.pods.iter().any(|pod| pod.is_outdated)) {
        return Vec::new();
    }
    let is_impaired = |pod: &&Pod| pod.state != State::Ready;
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

#[derive(Debug)]
pub enum Step<'a> {
    Restart(&'a Pod),
    WaitFor(Vec<&'a Pod>),
    Done,
}

/// A running pod restarts only while all others are ready. Nothing restarts while a new pod is not ready, because a
/// deleted pod comes back with the new template, which may be unable to start.
///
/// A forced rollout waits only for the pods that precede the next one.
pub fn next_step(sets: &[StatefulSet], is_forced: bool) -> Step<'_> {
    let pods = || sets.iter().flat_map(|set| &set.pods);
    let awaited = pods().take_while(|pod| !(is_forced && pod.must_restart));
    let impaired = Vec::from_iter(awaited.filter(|pod| pod.state != State::Ready));
    let is_safe = |next: &&Pod| match next.state {
        State::Down => impaired.iter().all(|pod| pod.must_restart),
        State::Ready | State::Unready => impaired.iter().all(|pod| std::ptr::eq(*pod, *next)),
    };
    match pods().filter(|pod| pod.must_restart).find(is_safe) {
        Some(next) => Step::Restart(next),
        None if impaired.is_empty() => Step::Done,
        None => Step::WaitFor(impaired),
    }
}

/// The value of the override. It changes with each update of the StatefulSets, so that an override that stays in the
/// values does not apply to later upgrades.
pub fn override_token(sets: &[StatefulSet]) -> String {
    earlier_token(sets, [0, 0])
}

/// Whether the token was issued right before the last update, which has changed one StatefulSet or both.
pub fn is_override_current(token: &str, sets: &[StatefulSet]) -> bool {
    token != override_token(sets)
        && [[1, 0], [0, 1], [1, 1]].into_iter().any(|updates| earlier_token(sets, updates) == token)
}

fn earlier_token(sets: &[StatefulSet], updates: [i64; 2]) -> String {
    let generation =
        |(set, updates): (&StatefulSet, i64)| set.object["metadata"]["generation"].as_i64().unwrap_or(0) - updates;
    let generations = Vec::from_iter(sets.iter().zip(updates).map(|it| generation(it).to_string()));
    let uid = sets.first().and_then(|set| set.object["metadata"]["uid"].as_str()).unwrap_or_default();
    format!("g{}-{}", generations.join("."), uid.get(..4).unwrap_or(uid))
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
            let revision = if letter.is_uppercase() { "new" } else { "old" };
            let object = json!({
                "metadata": {"annotations": {REVISION: revision}, "labels": {"controller-revision-hash": revision}},
                "status": {
                    "conditions": [{"type": "Ready", "status": if kind == 'r' { "True" } else { "False" }}],
                    "containerStatuses": [{"name": "raftsman", "started": kind != 'd'}],
                },
            });
            Pod::of(index.to_string(), member, &object, "new", &json!("new"))
        };
        let mut pods = Vec::from_iter((0..).zip(pods.chars()).map(pod));
        pods.reverse();
        StatefulSet { object: Value::Null, is_updated: false, pods }
    }

    fn named(sets: &[StatefulSet]) -> String {
        obstacles(sets).iter().map(|pod| pod.name.as_str()).collect()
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
            assert_eq!(named(&[set(pods, 3)]), expected, "{pods}");
        }
        assert_eq!(named(&[set("d", 1)]), "");
        assert_eq!(named(&[StatefulSet { is_updated: true, ..set("drr", 3) }]), "");
        assert_eq!(named(&[set("rrr", 0), StatefulSet { is_updated: true, ..set("RRD", 3) }]), "2");
    }

    #[test]
    fn a_missing_pod_is_down() {
        let member = set("r", 1).pods[0].member;
        let pod = Pod::of(String::new(), member, &Value::Null, "new", &json!("new"));
        assert_eq!((pod.state, pod.must_restart), (State::Down, false));
    }

    fn step(sets: &[StatefulSet], is_forced: bool) -> &str {
        match next_step(sets, is_forced) {
            Step::Restart(pod) => &pod.name,
            Step::WaitFor(_) => "wait",
            Step::Done => "done",
        }
    }

    #[test]
    fn pods_restart_from_the_highest_ordinal_down() {
        for (pods, expected, forced) in [
            ("rrr", "2", "2"),
            ("rrR", "1", "1"),
            ("urR", "0", "1"),
            ("Rdr", "1", "2"),
            ("uur", "wait", "2"),
            ("uRR", "0", "0"),
            ("DrR", "wait", "1"),
            ("rrD", "wait", "wait"),
            ("rdD", "wait", "wait"),
            ("RRd", "2", "2"),
            ("rrrdd", "4", "4"),
            ("RRU", "wait", "wait"),
            ("RRR", "done", "done"),
        ] {
            let sets = [set(pods, 3)];
            assert_eq!([step(&sets, false), step(&sets, true)], [expected, forced], "{pods}");
        }
        assert_eq!(step(&[set("RRU", 0), set("rrrr", 4)], false), "wait");
        assert_eq!(step(&[set("rrr", 0), set("rrrd", 4)], false), "3");
    }

    #[test]
    fn a_restart_never_adds_to_an_outage_whatever_the_readiness() {
        for number in 0..6_usize.pow(5) {
            let pods = String::from_iter((0..5).map(|place| b"rudRUD"[number / 6_usize.pow(place) % 6] as char));
            let sets = [set(&pods, 3)];
            let Step::Restart(next) = next_step(&sets, false) else { continue };
            let mut others = sets[0].pods.iter().filter(|pod| pod.name != next.name);
            assert!(next.state == State::Down || others.all(|pod| pod.state == State::Ready), "{pods}");
            assert!(next.must_restart && !pods.contains(['U', 'D']), "{pods}");
        }
    }

    #[test]
    fn an_override_expires_with_the_update() {
        let sets = |generation: i64| {
            let object = json!({"metadata": {"generation": generation, "uid": "3fa2b1"}});
            [StatefulSet { object, ..set("r", 1) }]
        };
        assert_eq!([4, 5].map(|it| override_token(&sets(it))), ["g4-3fa2", "g5-3fa2"]);
        assert_eq!([4, 5, 6].map(|it| is_override_current("g4-3fa2", &sets(it))), [false, true, false]);
        let both = |brokers, controllers| Vec::from_iter(sets(brokers).into_iter().chain(sets(controllers)));
        assert_eq!([5, 6].map(|it| is_override_current("g4.2-3fa2", &both(it, 2))), [true, false]);
    }
}
