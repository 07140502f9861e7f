//! The life of a cluster without logins.

use raftsman_testkit::{Access, Tools, WAIT_TIMEOUT, wait_until, wait_until_some};

use super::rig::{
    MACHINE, SERVICE, assert_has, check_load, check_pods, helm_test, in_kubernetes, install, of_pods, run, scale_down,
    start_load, uninstall, upgrade,
};

#[test]
#[ignore = "long: starts a Kubernetes"]
fn pods_are_upgraded_deleted_scaled_and_reinstalled_without_a_loss() {
    in_kubernetes(|| {
        // As Argo CD does, before anything else exists.
        run("helm template early \"$CHART\" --show-only templates/before-upgrade.yaml | kubectl create --filename -");
        install("replicas=3");
        run("kubectl wait --for condition=Complete job/early-raftsman-before-upgrade --timeout 2m");
        assert_eq!(run("kubectl exec kafka-0 -- id -u"), "1000\n");
        helm_test();

        let access = Access::from(format!("{SERVICE}:9092"));
        let (tools, load) = (Tools::at(&access), start_load(&access));
        an_update_waits_for_replication(&tools);
        the_new_values_are_in_force(&tools);
        let pod = format!("pod/kafka-{}", tools.leader("orders", 0));
        check_pods();
        run(&format!("kubectl delete {pod} && kubectl wait --for create {pod}"));
        run(&format!("kubectl wait --for condition=Ready {pod} --timeout 2m"));
        load.wait_for_acks(100, WAIT_TIMEOUT);
        tools.wait_until_in_sync("orders", 3);

        let before = of_pods(".metadata.uid");
        upgrade("replicas=5").unwrap();
        assert_eq!(of_pods(".metadata.uid")[..3], before, "scaling restarts nothing");
        tools.run("balance", &["--execute"]).unwrap();
        assert_has(&upgrade("controllers=5").unwrap_err(), "the cluster has controllers=3");
        scale_down(4);
        wait_until("a cluster that does not miss broker 4", WAIT_TIMEOUT, || tools.run("health", &[]).is_ok());
        check_load(load);

        reinstall_on_volumes_of_root(&tools);
        // The drained broker is no longer cordoned when it returns.
        tools.create_topic("everywhere", 1, 5);
        check_pods();
    });
}

/// A throttle keeps the first new pod from catching up, and so holds the update.
fn an_update_waits_for_replication(tools: &Tools) {
    let alter = |flags: &str| {
        tools.run("kafka-configs", &flags.split(' ').collect::<Vec<_>>()).expect("the throttle is changed")
    };
    alter("--alter --topic orders --add-config leader.replication.throttled.replicas=*");
    alter("--alter --broker-defaults --add-config leader.replication.throttled.rate=1");
    let before = of_pods(".metadata.uid");
    let values = "config.num.partitions=7,registry.enabled=true,restProxy.enabled=true,console.expose=true,\
                  external.enabled=true,rackLabel=topology.kubernetes.io/zone";
    check_pods();
    run(&format!("helm upgrade kafka \"$CHART\" --reuse-values --set {values}"));
    let ready = "curl --silent --max-time 2 kafka-2.kafka-nodes.default.svc.cluster.local:8080/ready || true; sleep 1";
    // These requests take longer than the initial delay of the readiness probe.
    for _ in 0..15 {
        wait_until("the new pod to be catching up", WAIT_TIMEOUT, || run(ready).contains("still catching up"));
    }
    assert_eq!(of_pods(".metadata.uid")[..2], before[..2]);
    alter("--alter --broker-defaults --delete-config leader.replication.throttled.rate");
    run("kubectl rollout status deployment/kafka-rollout --timeout 5m");
    assert!(of_pods(".metadata.uid").iter().all(|pod| !before.contains(pod)));
}

fn the_new_values_are_in_force(tools: &Tools) {
    let partitions = wait_until_some("the setting", WAIT_TIMEOUT, || {
        tools.ask(async |client| client.broker_config(0, "num.partitions").await).ok()
    });
    assert_eq!(partitions.as_deref(), Some("7"));
    let outside = Tools::at(format!("{MACHINE}:30092"));
    let brokers = wait_until_some("the NodePort", WAIT_TIMEOUT, || {
        outside.ask(async |client| Ok(client.describe_topics(None).await?.brokers)).ok()
    });
    let found: Vec<_> = brokers.values().map(|it| (it.host.as_str(), it.port, it.rack.as_deref())).collect();
    assert_eq!(found, [30092, 30093, 30094].map(|port| (MACHINE, port, Some("north"))));
    assert_eq!(outside.run("kafka-get-offsets", &["--topic", "orders"]).expect("offsets").lines().count(), 6);
    for (url, part) in [
        ("kafka.default.svc.cluster.local:8081/subjects", "[]"),
        ("kafka.default.svc.cluster.local:8082/topics", "orders"),
        ("kafka.default.svc.cluster.local:7092", "<title>"),
        ("kafka-nodes.default.svc.cluster.local:8080/metrics", "raftsman_"),
    ] {
        assert_has(&run(&format!("curl --silent --show-error --fail --retry 5 {url}")), part);
    }
}

/// Outside of the chart the image writes as root.
fn reinstall_on_volumes_of_root(tools: &Tools) {
    let content = || {
        tools.wait_until_in_sync("orders", 3);
        let offsets = tools.run("kafka-get-offsets", &["--topic", "orders"]).expect("offsets");
        let first = ["--topic", "orders", "--partition", "0", "--offset", "0", "--max-messages", "50"];
        let records = tools.run("kafka-console-consumer", &first).expect("records");
        (tools.run("kafka-cluster", &["cluster-id"]).expect("an id"), offsets, records)
    };
    let before = content();
    uninstall();
    run("chown -R 0:0 /var/lib/volumes && chmod -R g-ws /var/lib/volumes");
    install("replicas=5");
    assert_eq!(content(), before);
    helm_test();
}
