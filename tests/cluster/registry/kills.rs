//! Many clients register at all nodes while the leader of `_schemas` is killed again and again.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftsman_testkit::{WAIT_TIMEOUT, wait_until};

use super::rig::{JSON, RegistryCluster, ask, record_named};

const CLIENTS: usize = 20;
const KILLS: usize = 3;

/// The name of the schema that each acknowledged id was given to.
type Acknowledged = Mutex<BTreeMap<i64, String>>;

struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn register_until(is_over: &AtomicBool, client: usize, nodes: &[SocketAddr], acknowledged: &Acknowledged) {
    for turn in (client..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
        let name = format!("c{client}t{turn}");
        let path = format!("/subjects/{name}/versions");
        let id = match ask(nodes[turn % nodes.len()], JSON, "POST", &path, &record_named(&name)) {
            Ok((200, response)) if response.is_object() => response["id"].as_i64().expect("an id"),
            // The node is dead, or was killed in the middle of its response.
            Ok((200 | 500, _)) | Err(_) => continue,
            Ok(other) => panic!("{name} is refused: {other:?}"),
        };
        let earlier = acknowledged.lock().expect("no client has failed").insert(id, name.clone());
        assert_eq!(earlier, None, "id {id} is also given to {name}");
        for node in nodes {
            match ask(*node, JSON, "GET", &format!("/schemas/ids/{id}"), "") {
                Ok((200, response)) if response.is_object() => {
                    assert!(response["schema"].as_str().is_some_and(|text| text.contains(&name)), "{name}: {response}");
                }
                Ok((200 | 500, _)) | Err(_) => {}
                Ok(other) => panic!("{node} does not know {name}, which is acknowledged: {other:?}"),
            }
        }
        // Leaves the processors to the nodes.
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn no_id_is_given_twice_and_no_schema_is_lost() {
    let mut registry = RegistryCluster::start(3, &[]);
    let nodes = [1, 2, 3].map(|node| registry.address(node));
    let (acknowledged, is_over) = (Acknowledged::default(), AtomicBool::new(false));
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&is_over);
        let (nodes, acknowledged, is_over) = (&nodes, &acknowledged, &is_over);
        for client in 0..CLIENTS {
            scope.spawn(move || register_until(is_over, client, nodes, acknowledged));
        }
        let await_progress = || {
            let count = || acknowledged.lock().unwrap().len();
            let before = count();
            wait_until("further registrations", WAIT_TIMEOUT, || count() >= before + 2 * CLIENTS);
        };
        for _ in 0..KILLS {
            await_progress();
            registry.cluster.tools().wait_until_in_sync("_schemas", 3);
            let leader = registry.cluster.tools().leader("_schemas", 0);
            registry.cluster.node(leader).kill();
            await_progress();
            registry.cluster.start_nodes();
        }
    });
    let acknowledged = acknowledged.into_inner().unwrap();
    for node in 1..=3 {
        let (status, all) = registry.ask(node, "GET", "/schemas?limit=1000000", "");
        assert_eq!(status, 200, "{all}");
        let all = all.as_array().unwrap();
        let stored: BTreeMap<_, _> = all.iter().map(|it| (it["id"].as_i64().unwrap(), &it["subject"])).collect();
        assert_eq!(stored.len(), all.len(), "an id is given twice");
        for (id, name) in &acknowledged {
            assert_eq!(stored.get(id).and_then(|subject| subject.as_str()), Some(&**name), "id {id} at node {node}");
        }
    }

    // Known schemas need no leader.
    registry.cluster.node(2).kill();
    registry.cluster.node(3).kill();
    let id = acknowledged.keys().next().unwrap();
    for query in ["", "?subject=another"] {
        assert_eq!(registry.ask(1, "GET", &format!("/schemas/ids/{id}{query}"), "").0, 200);
    }
}
