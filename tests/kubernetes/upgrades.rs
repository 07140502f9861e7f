//! Upgrades and evictions that must not harm a cluster.

use std::time::Duration;

use raftsman_testkit::{Tools, WAIT_TIMEOUT, released_binary, repository, wait_until, wait_until_some};

use super::rig::{
    Options, access, assert_has, check_load, check_pods, in_kubernetes, in_kubernetes_with, install, may_evict,
    of_pods, run, signal, start_load, start_load_on, try_run, upgrade, wait_until_ready,
};

const RELEASE: &str = "1784fd84";

fn try_upgrade(flags: &str) -> Result<String, String> {
    try_run(&format!("helm upgrade kafka \"$CHART\" --reuse-values {flags}"))
}

/// The flag that a rejection names.
fn override_in(rejection: &str) -> &str {
    let flag = &rejection[rejection.find("--set allowDegradedUpgrade=").expect(rejection)..];
    flag.split(',').next().expect("a value")
}

#[test]
#[ignore = "long: starts a Kubernetes"]
fn a_bad_upgrade_or_eviction_stops_before_it_does_harm() {
    in_kubernetes(|| {
        let tools = Tools::at(access());
        one_pod_grows_to_three(&tools);
        let (load, pods) = (start_load(&access()), of_pods(".metadata.uid"));
        assert_has(&try_upgrade("--set config.log.retention.hours=7d").unwrap_err(), "log.retention.hours=7d");
        assert_has(&try_upgrade("--set dedicatedControllers.enabled=true").unwrap_err(), "cannot be changed");
        assert_eq!(of_pods(".metadata.uid"), pods);
        a_broker_that_is_behind_blocks_evictions_and_upgrades(&tools);
        check_load(load);
        old_pods_survive_an_unchecked_typo();
        an_override_repairs_a_cluster_that_is_down();
        tools.wait_until_in_sync("orders", 3);
    });
}

fn one_pod_grows_to_three(tools: &Tools) {
    install("replicas=1,controllers=1");
    tools.create_topic("early", 1, 1);
    upgrade("replicas=3").expect("scaled");
    wait_until_ready();
    tools.create_topic("late", 1, 3);
    let minimums = wait_until_some("the settings", WAIT_TIMEOUT, || {
        let found = tools.ask(async |client| client.topic_config(&["early", "late"], "min.insync.replicas").await);
        found.ok().filter(|found| found.len() == 2)
    });
    assert_eq!(Vec::from_iter(minimums.values()), ["1", "2"]);
}

fn a_broker_that_is_behind_blocks_evictions_and_upgrades(tools: &Tools) {
    let alter = |flags: &str| tools.run("kafka-configs", &Vec::from_iter(flags.split(' '))).expect("it is changed");
    wait_until("a budget for one eviction", WAIT_TIMEOUT, || may_evict("kafka-2"));
    alter("--alter --topic orders --add-config leader.replication.throttled.replicas=*");
    alter("--alter --broker-defaults --add-config leader.replication.throttled.rate=1");
    signal("kafka-1", "STOP");
    let through_0 = Tools::at("kafka-0.kafka-nodes.default.svc.cluster.local:9092".to_owned());
    through_0.wait_for_partitions("broker 1 to leave the ISRs", "orders", |it| !it.isr.contains(&1));
    std::thread::sleep(Duration::from_secs(3));
    signal("kafka-1", "CONT");
    let probe = |path: &str| {
        run(&format!("curl --silent --max-time 2 kafka-1.kafka-nodes.default.svc.cluster.local:8080/{path}; sleep 1"))
    };
    wait_until("the probe to fail", WAIT_TIMEOUT, || probe("in-sync").contains("out of sync"));
    wait_until("the budget to be spent", WAIT_TIMEOUT, || !may_evict("kafka-2"));
    assert_eq!(probe("ready"), "ready\n");
    assert!(may_evict("kafka-1") && !may_evict("kafka-0"));
    assert_has(&try_upgrade("--set config.num.partitions=2").expect_err("degraded"), "pod kafka-1 is not ready");
    try_upgrade("--set users.deleteOthers=true").expect("no pod restarts");
    alter("--alter --broker-defaults --delete-config leader.replication.throttled.rate");
    wait_until_ready();
}

fn old_pods_survive_an_unchecked_typo() {
    let before = of_pods(".metadata.uid");
    try_upgrade("--set checkSettings=false,config.log.retention.hours=7d").expect("unchecked");
    wait_until("the new pod to fail", WAIT_TIMEOUT, || {
        try_run("sleep 1; kubectl logs kafka-2").is_ok_and(|log| log.contains("log.retention.hours=7d"))
    });
    wait_until("the ConfigMap to reach an old pod", WAIT_TIMEOUT, || {
        run("sleep 1; kubectl exec kafka-1 -- cat /etc/raftsman/server.properties").contains("=7d")
    });
    signal("kafka-1", "KILL");
    run("kubectl wait --for jsonpath={.status.containerStatuses[0].restartCount}=1 pod/kafka-1 --timeout 2m");
    run("kubectl wait --for condition=Ready pod/kafka-0 pod/kafka-1 --timeout 2m");
    assert_has(&run("kubectl logs deployment/kafka-rollout --all-pods --tail 1"), "kafka-2");
    run("helm rollback kafka --wait --no-hooks");
    let after = of_pods(".metadata.uid");
    assert_eq!(after[..2], before[..2]);
    run("kubectl rollout restart statefulset/kafka");
    wait_until("the restart of the last pod", 5 * WAIT_TIMEOUT, || {
        run("sleep 2");
        !of_pods(".metadata.uid").contains(&after[0])
    });
    assert!(of_pods(".metadata.uid").iter().all(|pod| !after.contains(pod)));
    wait_until_ready();
}

/// No pod becomes ready without pod 0, which is the only controller and is replaced last.
fn an_override_repairs_a_cluster_that_is_down() {
    try_upgrade("--set resources.requests.memory=100Ti --no-hooks").expect("no hook");
    run("kubectl delete pod --selector app.kubernetes.io/component=node");
    // Pod 0 may have come back with its old template.
    wait_until("all pods to be pending", WAIT_TIMEOUT, || {
        run("kubectl delete pod --selector app.kubernetes.io/component=node --field-selector status.phase=Running");
        run("sleep 3; kubectl get pods --selector app.kubernetes.io/component=node -o name").lines().count() == 3
            && of_pods(".spec.nodeName").is_empty()
    });
    let rejection = try_upgrade("--set resources.requests.memory=100Mi").expect_err("degraded");
    assert_has(&rejection, "pod kafka-0 is down");
    let flag = override_in(&rejection);
    try_upgrade(&format!("--set resources.requests.memory=100Mi {flag} --wait --timeout 4m")).expect("overridden");
    wait_until_ready();
}

/// Also a benchmark: it prints for how long each rollout has held up a write.
#[test]
#[ignore = "long: builds a release and starts a Kubernetes"]
fn the_released_chart_is_upgraded_behind_a_dns_cache() {
    let released = || released_binary(RELEASE).expect("the release can be built");
    in_kubernetes_with(&Options { dns_cache_seconds: 30, other_program: Some(&released) }, || {
        run(&format!("git -C {} archive {RELEASE} deploy/helm | tar -x", repository().display()));
        run("helm install kafka deploy/helm/raftsman --wait --set fullnameOverride=kafka,resources=null");
        for (rollout, partitions) in [("from the release", 2), ("the next one", 3)] {
            let topic = format!("orders-{partitions}");
            let load = start_load_on(&access(), &topic);
            try_upgrade(&format!("--set config.num.partitions={partitions}")).unwrap();
            wait_until_ready();
            let tools = Tools::at(access());
            tools.wait_for_partitions("the preferred leaders", &topic, |it| it.leader == it.replicas.first().copied());
            eprintln!("Rollout {rollout}:");
            check_load(load);
        }
        check_pods();
        assert_has(&run("kubectl exec kafka-0 -- raftsman health"), "is not finalized");
    });
}
