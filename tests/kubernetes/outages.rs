//! Readiness and evictions while the quorum is lost, and when it returns.

use std::time::Duration;

use raftsman_testkit::{Tools, WAIT_TIMEOUT, wait_until};

use super::rig::{
    MACHINE, Options, SERVICE, access, assert_has, in_kubernetes, in_kubernetes_with, install, may_evict, of_pods, run,
    signal, try_run, wait_until_ready,
};

#[test]
#[ignore = "long: starts a Kubernetes"]
fn the_config_map_can_be_edited_and_the_service_outlasts_the_quorum() {
    in_kubernetes(|| {
        install("config.num.partitions=2");
        run("kubectl get configmap kafka -o yaml | sed s/num.partitions=2/num.partitions=5/ | kubectl replace -f -");
        run("kubectl delete pod kafka-2 && kubectl wait --for create pod/kafka-2");
        run("kubectl wait --for condition=Ready pod/kafka-2 --timeout 2m");
        let tool =
            |line: &str| try_run(&format!("timeout 60 \"$RAFTSMAN_BINARY\" {line} --bootstrap-server {SERVICE}:9092"));
        assert_has(&tool("kafka-configs --describe --all --broker 2").unwrap(), "num.partitions=5");
        Tools::at(access()).create_topic("orders", 3, 3);
        tool("kafka-topics --create --topic single --replica-assignment 2").unwrap();
        tool("kafka-console-producer --topic single <<<record").unwrap();

        remove_two_controllers();
        assert!(!may_evict("kafka-2"));
        let records = tool("kafka-console-consumer --topic single --partition 0 --offset 0 --max-messages 1");
        assert_eq!(records.unwrap(), "record\n");
        run("kubectl uncordon machine");
        wait_until_ready();
    });
}

#[test]
#[ignore = "long: starts a Kubernetes"]
fn a_partitioned_broker_blocks_evictions_when_the_quorum_returns() {
    in_kubernetes_with(&Options { dns_cache_seconds: 15, other_program: None }, || {
        install("dnsCacheSeconds=15");
        Tools::at(access()).create_topic("orders", 3, 3);
        // Pod 2 still reaches Kubernetes and DNS, but no other pod.
        let routes = [format!("{MACHINE} dev eth0"), "blackhole 10.88.0.0/25".to_owned()];
        change_routes_of_pod_2("add", &routes);
        assert_readiness_settles("True True False");
        signal_all(&["kafka-0", "kafka-1"], "STOP");
        assert_readiness_settles("False False False");
        signal_all(&["kafka-0", "kafka-1"], "CONT");
        assert_no_eviction_until("True True False");

        remove_two_controllers();
        run("kubectl uncordon machine");
        assert_no_eviction_until("True True False");
        change_routes_of_pod_2("delete", &routes);
        wait_until_ready();
    });
}

#[test]
#[ignore = "long: starts a Kubernetes"]
fn dedicated_controllers_block_evictions_until_they_have_fenced_a_partitioned_broker() {
    in_kubernetes(|| {
        install("dedicatedControllers.enabled=true");
        Tools::at(access()).create_topic("orders", 3, 3);
        let hung = ["kafka-controller-1", "kafka-controller-2"];
        signal_all(&hung, "STOP");
        let routes = Vec::from_iter(of_pods(".status.podIP")[3..].iter().map(|it| format!("blackhole {it}")));
        change_routes_of_pod_2("add", &routes);
        assert_readiness_settles("True True True False False False");
        signal_all(&hung, "CONT");
        assert_no_eviction_until("True True False True True True");
        change_routes_of_pod_2("delete", &routes);
        wait_until("a budget for one eviction", WAIT_TIMEOUT, || may_evict("kafka-0"));
    });
}

fn change_routes_of_pod_2(verb: &str, routes: &[String]) {
    let own = &of_pods(".status.podIP")[2];
    let namespace =
        format!("$(for it in /run/netns/*; do nsenter --net=$it ip -o address show to {own} | sed s,.*,$it,; done)");
    for route in routes {
        run(&format!("nsenter --net={namespace} ip route {verb} {route}"));
    }
}

fn signal_all(pods: &[&str], name: &str) {
    pods.iter().for_each(|pod| signal(pod, name));
}

/// Returns when pod 2 is ready without them.
fn remove_two_controllers() {
    run("kubectl cordon machine && kubectl delete pod kafka-0 kafka-1 --grace-period 1");
    // Until the cached responses expire, pod 2 cannot tell this from a network partition.
    wait_until("DNS to drop the pods", WAIT_TIMEOUT, || {
        let host = |pod| format!("kafka-{pod}.kafka-nodes.default.svc.cluster.local");
        try_run(&format!("sleep 1; getent hosts {} || getent hosts {}", host(0), host(1))).is_err()
    });
    // Pending pods have no such condition.
    assert_readiness_settles("True");
}

/// Tries to evict a healthy broker until the pods have this [`readiness`].
fn assert_no_eviction_until(expected: &str) {
    // Kubernetes always allows the eviction of a pod that does not run yet.
    run("kubectl wait --for jsonpath={.status.phase}=Running pod/kafka-0 --timeout 2m");
    wait_until(expected, WAIT_TIMEOUT, || {
        let conditions = readiness();
        assert!(conditions.contains("False") && !may_evict("kafka-0"), "ready: {conditions}");
        conditions == expected
    });
}

/// The condition `Ready` of each pod.
fn readiness() -> String {
    of_pods(r#".status.conditions[?(@.type=="Ready")].status"#).join(" ")
}

/// Waits for this [`readiness`], and checks that it outlasts a broker's session.
fn assert_readiness_settles(expected: &str) {
    let next = || {
        std::thread::sleep(Duration::from_secs(1));
        readiness()
    };
    // A failed probe takes a few seconds to change the condition.
    wait_until(expected, WAIT_TIMEOUT, || (0..5).all(|_| next() == expected));
    for _ in 0..20 {
        assert_eq!(next(), expected);
    }
}
