//! What `helm` makes of the chart and of people's values, without a Kubernetes.

use std::process::Command;

use raftsman_config::Settings;
use raftsman_testkit::{Need, raftsman_binary, repository, require};
use serde_json::Value;

use super::rig::{assert_has, run, try_run};

const EVERYTHING: &str = "--set tls.existingSecret=t,users.existingSecret=u,rackLabel=zone,storage.changeOwner=true \
     --set bucket.url=s3://b/p,bucket.existingSecret=keys \
     --set registry.enabled=true,restProxy.enabled=true,console.expose=true,external.enabled=true \
     --set external.type=LoadBalancer,external.host=k{index}.example,external.annotations.name=k{index}.example";
const PRODUCTION: &str = "--set dedicatedControllers.enabled=true,allowDegradedUpgrade=g1-a \
     --set apply.file.topics[0].name=t \
     --set clients.authentication=mtls,clients.caSecret=c,external.tlsSecret=e,serviceAccount.annotations.role=r";
const PROMETHEUS: &str = "--set metrics.existingSecret=m,podMonitor.enabled=true,podMonitor.labels.release=p";

fn render(flags: &str) -> Result<String, String> {
    try_run(&format!("helm template kafka \"$CHART\" {flags}"))
}

/// The settings of the hook before an upgrade, and its literal variables as Kubernetes passes them.
fn hook_with(values: &str) -> (tempfile::NamedTempFile, Vec<(String, String)>) {
    let rendered = render(&format!("-s templates/before-upgrade.yaml --values - <<'END'\n{values}\nEND"))
        .expect("the chart renders");
    let field = |name: &str| -> Value {
        serde_json::from_str(rendered.lines().find_map(|line| line.trim().strip_prefix(name)).expect(name))
            .expect("JSON")
    };
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&file, field("raftsman/server.properties: ").as_str().expect("the settings")).expect("the settings");
    let literal = |it: &Value| Some((it["name"].as_str()?.to_owned(), it["value"].as_str()?.replace("$$", "$")));
    let variables = Vec::from_iter(field("env: ").as_array().expect("a list").iter().filter_map(literal));
    (file, variables)
}

#[test]
#[ignore = "needs Helm"]
fn the_chart_passes_lint_and_always_renders_the_same() {
    require(&[Need::Helm]);
    let everything = format!("{EVERYTHING} {PRODUCTION} {PROMETHEUS}");
    for flags in ["", "--set replicas=1,controllers=1,console.enabled=false", &everything] {
        run(&format!("helm lint --strict \"$CHART\" {flags}"));
    }
    let rendered = render(&everything).unwrap();
    assert_eq!(rendered, render(&everything).unwrap());
    for part in [concat!("raftsman:", env!("CARGO_PKG_VERSION")), r#"{"name":"k2.example"}"#, "kind: PodMonitor"] {
        assert_has(&rendered, part);
    }
    assert_has(&rendered, r#"annotations: {"role":"r"}"#);
    assert_has(&rendered, "remote.storage.url=s3://b/p");
    assert_has(&rendered, r#"{name: "keys", key: secret-key}"#);
    assert!(!rendered.contains("--delete-other-users"));
}

#[test]
#[ignore = "needs Helm"]
fn the_values_of_the_release_work_without_the_newer_defaults() {
    require(&[Need::Helm, Need::History]);
    let directory = tempfile::tempdir().unwrap();
    let chart = directory.path().join("raftsman").display().to_string();
    // That is what `helm upgrade --reuse-values` renders.
    run(&format!("cp -r \"$CHART\" {chart}"));
    run(&format!("git -C \"$CHART\" show 1784fd84:./values.yaml >{chart}/values.yaml"));
    for flags in ["", EVERYTHING] {
        assert_eq!(run(&format!("helm template kafka {chart} {flags}")), render(flags).unwrap());
    }
}

#[test]
#[ignore = "needs Helm"]
fn only_the_rollout_gets_a_role_and_only_for_the_pods_of_its_release() {
    require(&[Need::Helm]);
    let installed = render("--no-hooks --set fullnameOverride=kafka").unwrap();
    assert!(!installed.contains("ClusterRole") && !installed.contains("automountServiceAccountToken: true"));
    assert_eq!(installed.matches("\nkind: Role\n").count(), 1);
    assert_has(&installed, r#"resourceNames: ["kafka-0","kafka-1","kafka-2"], verbs: ["get","delete"]"#);
    assert_has(&installed, "updateStrategy: {type: OnDelete}");
}

#[test]
#[ignore = "needs Helm"]
fn each_pod_has_its_own_settings_and_the_hook_gets_the_new_ones() {
    require(&[Need::Helm]);
    let values = "config.log.retention.hours=7d,env[0].name=A,env[0].valueFrom.secretKeyRef.name=s,\
                  extraVolumes[0].name=v,extraVolumes[0].secret.secretName=s";
    let show = |file: &str| render(&format!("--set '{values}' --show-only templates/{file}.yaml")).unwrap();
    let (pods, hook) = (show("statefulset"), show("before-upgrade"));
    assert!(!pods.contains(r#""optional":true"#));
    assert_has(&hook, "--properties=/etc/raftsman-pod/server.properties");
    // Scripts and patches for 0.3.0 may refer to these names.
    assert_has(&hook, "- name: before-upgrade\n");
    assert_has(&pods, "checksum/config: ");
    assert!([&pods, &hook].iter().all(|text| text.contains("log.retention.hours=7d")));
    assert_eq!(hook.matches(r#""optional":true"#).count(), 2, "a missing Secret must not hold up the hook");
    let revision = pods.split_once("raftsman/revision: \"").unwrap().1.split('"').next().unwrap();
    assert_has(&hook, &format!("--revision={revision}"));
}

#[test]
#[ignore = "needs Helm"]
fn the_hook_accepts_a_workload_identity_that_only_the_nodes_get() {
    require(&[Need::Helm]);
    for (url, credentials) in [("s3://b/p", "web-identity"), ("s3://b/p", "container"), ("az://b/p", "web-identity")] {
        let place = if url.starts_with("s3") { "region" } else { "account" };
        let config = format!("{{remote.storage.credentials: {credentials}, remote.storage.{place}: north}}");
        let env = "[{name: AWS_ROLE_ARN, value: own}]";
        let (file, variables) = hook_with(&format!("{{bucket: {{url: '{url}'}}, config: {config}, env: {env}}}"));
        assert_eq!(variables.iter().filter(|(name, _)| name == "AWS_ROLE_ARN").count(), 1);
        let mut check = Command::new(raftsman_binary());
        check.args(["server", "--check"]).arg(file.path()).envs(variables);
        for setting in [
            "node.id=0",
            "process.roles=broker",
            "listeners=NODES://localhost:9094",
            "controller.quorum.voters=1@localhost:9093",
        ] {
            check.args(["--override", setting]);
        }
        let output = check.output().unwrap();
        assert!(output.status.success(), "{url} {credentials}: {}", String::from_utf8_lossy(&output.stderr));
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_password_reaches_the_node_but_no_annotation() {
    require(&[Need::Helm]);
    let reference = std::fs::read_to_string(repository().join("docs/configuration.md")).unwrap();
    let rows = reference.lines().filter(|line| line.contains("` | password |"));
    let keys = Vec::from_iter(rows.filter_map(|line| line.split('`').nth(1)));
    assert!(keys.contains(&"sasl.jaas.config"));
    let password = r#"hidden $$ $(POD_NAME) \ "x""#;
    let config: String = keys.iter().flat_map(|&key| ["  ", key, ": '", password, "'\n"]).collect();
    let (file, variables) = hook_with(&format!("config:\n{config}  config.providers.env.param.allowlist.pattern: A"));
    assert!(!std::fs::read_to_string(&file).unwrap().contains("hidden"));
    let (settings, _) = Settings::gather(Some(file.path()), &[], variables.into_iter()).unwrap();
    for key in keys {
        assert_eq!(settings.as_written(key), Some(password), "{key}");
    }
    let pods = render("--set config.ssl.key.password=hidden -s templates/statefulset.yaml").unwrap();
    assert_has(&pods, "ssl.key.password=${env:SETTING_0}");
    assert_has(&pods, r#"{"name":"SETTING_0","value":"hidden"}"#);
}

#[test]
#[ignore = "needs Helm"]
fn http_services_accept_certificates_and_tokens() {
    require(&[Need::Helm]);
    let rendered = render(&format!("{EVERYTHING} {PRODUCTION} -s templates/statefulset.yaml")).unwrap();
    for name in ["console", "registry", "proxy"] {
        assert_has(&rendered, &format!("listener.name.{name}.ssl.client.auth=requested"));
        assert_has(&rendered, &format!("listener.name.{name}.ssl.truststore.location=/etc/secrets/clients-ca/ca.crt"));
    }
    let oauth = "--set tls.existingSecret=t,clients.authentication=oauth,registry.enabled=true \
                 --set oauth.jwksUrl=file:/keys,oauth.issuer=i,oauth.audience=a";
    render(oauth).unwrap();
    let groups = format!("{oauth},oauth.groupsClaim=groups");
    assert_has(&render(&groups).unwrap_err(), "which enables ACLs");
    let partial = format!("{groups},users.existingSecret=u,console.oidc.issuer=https://i,console.oidc.clientId=c");
    assert_has(&render(&partial).unwrap_err(), "needs console.oidc.existingSecret");
    let whole = format!("{partial},console.oidc.existingSecret=s,console.oidc.url=https://t/,console.oidc.caSecret=ca");
    let whole = format!("{whole},oauth.caSecret=keys-ca,console.oidc.scopes[0]=email,console.oidc.scopes[1]=roles");
    let rendered = render(&whole).unwrap();
    for part in [
        "sasl.oauthbearer.groups.claim.name=groups",
        "console.url=https://t/",
        "console.oidc.client.secret=${dir:/etc/secrets/console-oidc:client-secret}",
        "console.oidc.scopes=email,roles",
        "ssl.truststore.location=\"/etc/secrets/oauth-ca/ca.crt\";",
        "mountPath: /etc/secrets/oauth-ca,",
        "mountPath: /etc/secrets/console-oidc,",
        "mountPath: /etc/secrets/console-oidc-ca,",
    ] {
        assert_has(&rendered, part);
    }
}

#[test]
#[ignore = "needs Helm"]
fn http_has_no_authentications_only_where_clients_have_none() {
    require(&[Need::Helm]);
    for (values, open) in [
        ("replicas=3", 3),
        ("config.console.login.enable=true", 2),
        ("users.existingSecret=u", 0),
        ("clients.authentication=mtls,clients.caSecret=c", 0),
        ("config.listener.name.clients.ssl.client.auth=required", 0),
        ("env[0].name=KAFKA_SSL_CLIENT_AUTH,env[0].value=required", 0),
    ] {
        let rendered = render(&format!("--set 'tls.existingSecret=t,{values}' -s templates/configmap.yaml")).unwrap();
        assert_eq!(rendered.matches("login.enable=false").count(), open, "{values}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn mistakes_in_values_are_named() {
    require(&[Need::Helm]);
    for (values, part) in [
        ("replicaCount=5", "replicaCount"),
        ("tls.enabled=true", "'enabled' not allowed"),
        ("controllers=2", "/controllers"),
        ("storage.size=20GB", "/storage/size"),
        ("replicas=1", "set controllers=1"),
        ("fullnameOverride=1st", "begin with a letter"),
        ("users.existingSecret=u", "needs tls.existingSecret"),
        ("users.existingSecret=u,tls.existingSecret=t,podMonitor.enabled=true", "set metrics.existingSecret"),
        ("external.enabled=true,external.type=LoadBalancer", "set external.host"),
        ("external.enabled=true,external.loadBalancerSourceRanges={192.0.2.0/24}", "does not protect"),
        ("bucket.existingSecret=keys", "needs bucket.url"),
        ("clients.authentication=mtls,clients.caSecret=c", "needs tls.existingSecret"),
        ("tls.existingSecret=t,clients.authentication=oauth", "needs oauth.jwksUrl"),
        ("tls.existingSecret=t,clients.authentication=mtls", "need each other"),
        ("external.caSecret=c", "need each other"),
        ("oauth.issuer=i", "protects no listener"),
        ("extraVolumes[0].name=data", "is taken"),
        ("extraVolumeMounts[0].name=a,extraVolumeMounts[0].mountPath=/a", "has no volume a"),
        ("image.tag=0.6.0", "needs an image of 0.7.0"),
        ("image.tag=custom,image.version=v0.3", "needs an image of 0.7.0"),
        ("config.node.id=1", "remove node.id"),
        ("config.log.dirs=/tmp", "remove log.dirs"),
    ] {
        assert_has(&render(&format!("--set {values}")).expect_err(values), part);
    }
    assert_has(&render("--values - <<<'config: {log.roll.ms: 9223372036854775807}'").unwrap_err(), "quotation marks");
    for topic in ["name: 2024_01", "name: no", "name: t, config: {max.compaction.lag.ms: 9223372036854775807}"] {
        let flags = format!("--values - <<<'apply: {{file: {{topics: [{{{topic}}}]}}}}'");
        assert_has(&render(&flags).expect_err(topic), "quotation marks");
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_node_reads_the_settings_as_they_were_meant() {
    require(&[Need::Helm]);
    let rows = [
        ("log.retention.bytes", "107374182400", "107374182400"),
        ("log.cleaner.min.cleanable.ratio", "0.25", "0.25"),
        ("auto.create.topics.enable", "false", "false"),
        ("log.cleanup.policy", "[compact, delete]", "compact,delete"),
        ("super.users", "['User:a', 'User:b']", "User:admin;User:a;User:b"),
        ("broker.rack", r#""Zürich\\d\nnode.id=7""#, "Zürich\\d\nnode.id=7"),
        ("min.insync.replicas", "1", "3"),
        ("default.replication.factor", "null", "3"),
    ];
    let values = rows.map(|(key, written, _)| format!("  {key}: {written}\r\n")).concat();
    let flags = format!("{EVERYTHING} --show-only templates/configmap.yaml --set config.min.insync.replicas=3");
    let rendered = render(&format!("{flags} --values - <<'END'\nconfig:\r\n{values}END")).unwrap();
    let lines = rendered.split_once("server.properties: |\n").unwrap().1.split_inclusive('\n');
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.map_while(|line| line.strip_prefix("    ")).collect::<String>()).unwrap();
    let (settings, warnings) = Settings::gather(Some(file.path()), &[], std::iter::empty()).unwrap();
    assert_eq!(warnings, []);
    for (key, _, meant) in rows {
        assert_eq!(settings.as_written(key), Some(meant), "{key}");
    }
}

#[test]
#[ignore = "needs Helm"]
fn a_service_mesh_is_told_to_forward_the_ports_of_clients_and_nodes_as_tcp() {
    require(&[Need::Helm]);
    let rendered = render(&format!("-s templates/services.yaml {EVERYTHING}")).unwrap();
    let ports = Vec::from_iter(rendered.split("    - ").filter(|port| port.contains("port: 909")));
    // The Service for clients, the headless one, and an external one for each node.
    assert_eq!(ports.len(), 1 + 3 + 3, "{rendered}");
    ports.iter().for_each(|port| assert_has(port, "appProtocol: tcp"));
}
