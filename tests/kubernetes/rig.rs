//! Runs a test beside the Kubernetes of `cluster.sh`. The release is `kafka` in the namespace
//! `default`.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use raftsman_testkit::{
    Access, Certificates, Load, LoadOptions, Need, Tools, WAIT_TIMEOUT, crash_in, execute, installed_clients,
    raftsman_binary, report_crash, repository, require, target,
};

pub const SERVICE: &str = "kafka.default.svc.cluster.local";
/// The address of the only machine, in the network namespace of `cluster.sh`.
pub const MACHINE: &str = "10.88.0.1";
const INSIDE: &str = "RAFTSMAN_TEST_IN_KUBERNETES";

pub struct Options<'a> {
    pub dns_cache_seconds: u32,
    /// Provides the program of another version, which gets an image too.
    pub other_program: Option<&'a dyn Fn() -> PathBuf>,
}

pub fn in_kubernetes(test: impl FnOnce()) {
    in_kubernetes_with(&Options { dns_cache_seconds: 5, other_program: None }, test);
}

/// Starts the calling test again inside the namespaces of a new Kubernetes, where it runs `test`.
pub fn in_kubernetes_with(options: &Options<'_>, test: impl FnOnce()) {
    if std::env::var_os(INSIDE).is_some() {
        run("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted");
        return test();
    }
    require(&[Need::Root, Need::Helm, Need::Kubernetes]);
    if std::env::var_os("OLD_KUBERNETES").is_none() {
        require(&[Need::Go, Need::ControlPlane]);
    }
    let name = std::thread::current().name().expect("a test's thread has its name").to_owned();
    let mut logs = tempfile::TempDir::with_prefix_in("kubernetes-", target()).expect("a folder can be made");
    let mut cluster = Command::new("bash");
    cluster.arg(repository().join("tests/kubernetes/cluster.sh"));
    cluster.arg(installed_clients()).arg(raftsman_binary()).arg(logs.path());
    cluster.arg(std::env::current_exe().expect("a program knows its path")).args([
        &name,
        "--exact",
        "--ignored",
        "--nocapture",
    ]);
    cluster.env("DNS_CACHE_SECONDS", options.dns_cache_seconds.to_string());
    cluster.envs(options.other_program.map(|provide| ("OTHER_PROGRAM", provide())));
    let outcome = execute(cluster.env(INSIDE, "1").env("RAFTSMAN_BINARY", raftsman_binary()));
    logs.disable_cleanup(outcome.is_err());
    assert!(outcome.is_ok(), "the test failed; the logs of Kubernetes and its pods are in {}", logs.path().display());
}

/// Runs a line of the shell, in which `$CHART` is the chart. Returns stdout, or all output as the
/// error.
pub fn try_run(line: &str) -> Result<String, String> {
    let began = Instant::now();
    let path =
        format!("{}:{}", installed_clients().join("helm/bin").display(), std::env::var("PATH").expect("PATH is set"));
    let mut shell = Command::new("bash");
    shell.args(["-eo", "pipefail", "-c", line]).env("PATH", path);
    let output = shell.env("CHART", repository().join("deploy/helm/raftsman")).output().expect("bash starts");
    eprintln!("{:5.1} s: {line}", began.elapsed().as_secs_f64());
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    if output.status.success() { Ok(stdout) } else { Err(stdout + &stderr) }
}

#[track_caller]
pub fn run(line: &str) -> String {
    try_run(line).unwrap_or_else(|output| panic!("{line}: {output}"))
}

#[track_caller]
pub fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in:\n{text}");
}

pub fn set_secret(name: &str, content: &str) {
    run(&format!("kubectl create secret generic {name} {content} --dry-run=client -o yaml | kubectl apply -f -"));
}

pub fn set_certificate(secret: &str, certificates: &Certificates, hosts: &[&str]) {
    let both = certificates.issue("kafka-node", hosts).display().to_string();
    run(&format!("openssl pkey -in {both} -out tls.key && openssl x509 -in {both} -out tls.crt"));
    std::fs::copy(certificates.trusted(), "ca.crt").expect("the file can be copied");
    set_secret(secret, "--from-file tls.key,tls.crt,ca.crt");
}

pub fn install(values: &str) {
    let flags = "--set fullnameOverride=kafka,dnsCacheSeconds=5,resources=null";
    run(&format!("helm install kafka \"$CHART\" --wait {flags} --set {values}"));
}

/// Returns when all pods are new and ready. Without `--wait`, the last hook runs while they restart.
pub fn upgrade(values: &str) -> Result<String, String> {
    check_pods();
    try_run(&format!("helm upgrade kafka \"$CHART\" --reuse-values --set {values}"))?;
    try_run("kubectl rollout status deployment/kafka-rollout --timeout 8m")
}

pub fn uninstall() {
    check_pods();
    run("helm uninstall kafka --wait --cascade foreground");
}

pub fn helm_test() {
    assert_has(&run("helm test kafka --logs"), "This record was written and read.");
}

/// Scaling down is rejected at first, and works after the command that the rejection names.
pub fn scale_down(replicas: usize) {
    let (values, before) = (format!("replicas={replicas}"), of_pods(".metadata.uid"));
    let rejection = upgrade(&values).expect_err("the last broker holds replicas");
    assert_has(&rejection, &format!("broker {replicas} holds"));
    assert_eq!(of_pods(".metadata.uid"), before);
    let drain = &rejection[rejection.find("kubectl").expect("a command")..];
    run(drain.split_inclusive("--execute").next().expect("a command"));
    upgrade(&values).expect("the broker is empty");
    run(&format!("kubectl wait --for delete pod/kafka-{replicas} --timeout 2m"));
    assert_eq!(of_pods(".metadata.uid"), before[..replicas], "the other pods keep running");
}

/// A field of each node's pod.
pub fn of_pods(field: &str) -> Vec<String> {
    let line = format!("kubectl get pods -l app.kubernetes.io/component=node -o 'jsonpath={{.items[*]{field}}}'");
    run(&line).split_whitespace().map(str::to_owned).collect()
}

/// Kubernetes restarts a node that has ended by itself, so only its log and a counter show that.
pub fn check_pods() {
    let logs = run("kubectl logs -l app.kubernetes.io/component=node --tail -1");
    if let Some(crash) = crash_in(&logs) {
        report_crash("a pod", &crash);
    }
    assert!(!logs.contains("unknown key"), "{logs}");
    let restarts = of_pods(".status.containerStatuses[0].restartCount");
    assert!(restarts.iter().all(|count| count == "0"), "restarts: {restarts:?}");
}

/// Creates the topic `orders` and writes to it with acks=all, slowly enough to go on for minutes.
pub fn start_load(access: &Access) -> Load {
    start_load_on(access, "orders")
}

pub fn start_load_on(access: &Access, topic: &str) -> Load {
    Tools::at(access).create_topic(topic, 6, 3);
    let mut options = LoadOptions { max_in_flight: 5, ..LoadOptions::new(topic, 6) };
    options.producer.linger = Duration::from_millis(100);
    let load = Load::start(access, options);
    load.wait_for_acks(100, WAIT_TIMEOUT);
    load
}

pub fn check_load(load: Load) {
    load.wait_for_acks(100, WAIT_TIMEOUT);
    let report = load.stop_and_check();
    eprintln!("{} records, the longest wait was {:?}", report.history.len(), report.longest_wait);
}

pub fn access() -> Access {
    Access::from(format!("{SERVICE}:9092"))
}

pub fn wait_until_ready() {
    run("kubectl rollout status deployment/kafka-rollout --timeout 5m");
    run("kubectl wait --for jsonpath={.status.readyReplicas}=3 statefulset/kafka --timeout 3m");
}

/// Asks whether a drain may evict the pod.
pub fn may_evict(pod: &str) -> bool {
    let eviction = format!(r#"{{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {{"name": "{pod}"}}}}"#);
    let path = format!("/api/v1/namespaces/default/pods/{pod}/eviction?dryRun=All");
    let result = try_run(&format!("kubectl create --raw '{path}' --filename - <<<'{eviction}'"));
    result.inspect_err(|error| assert_has(error, "disruption budget")).is_ok()
}

pub fn signal(pod: &str, signal: &str) {
    let id = run(&format!("kubectl get pod {pod} -o 'jsonpath={{.status.containerStatuses[0].containerID}}'"));
    run(&format!("ctr --namespace k8s.io task kill --signal {signal} {}", id.trim_start_matches("containerd://")));
}
