//! A cluster with TLS and users from Secrets.

use std::path::Path;

use raftsman_testkit::{Access, Certificates, Identity, Password, Tools, WAIT_TIMEOUT, wait_until, wait_until_some};
use raftsman_types::ScramMechanism;

use super::rig::{
    MACHINE, SERVICE, assert_has, check_load, check_pods, helm_test, in_kubernetes, install, of_pods, run, scale_down,
    set_certificate, set_secret, start_load, try_run, uninstall, upgrade,
};

const CLOSED: &str = "tls.existingSecret=tls,users.existingSecret=users,metrics.existingSecret=metrics";
const HOSTS: [&str; 2] = [SERVICE, "*.kafka-nodes.default.svc.cluster.local"];
/// It has what the syntax of settings and of `initial.scram.users` gives a meaning.
const ODD_PASSWORD: &str = "a,b]=${c:d} \"e\"";

#[test]
#[ignore = "long: starts a Kubernetes"]
fn a_closed_cluster_follows_its_secrets() {
    in_kubernetes(|| {
        let certificates = Certificates::create(Path::new("authority"));
        set_certificate("tls", &certificates, &HOSTS);
        set_secret("users", &format!("--from-literal admin=first --from-literal 'ann={ODD_PASSWORD}'"));
        set_secret("metrics", "--from-literal token=scraper");
        let features = "registry.enabled=true,restProxy.enabled=true,console.expose=true,external.enabled=true";
        install(&format!("replicas=4,{CLOSED},{features}"));
        helm_test();

        let admin = auth("admin", "first");
        let load = start_load(&admin);
        assert_eq!(sees_orders(&auth("ann", ODD_PASSWORD)), Ok(false), "she has no ACL");
        assert_rejected("admin", "wrong");
        unauthorized_clients_get_nothing(&certificates);
        http_needs_authentication();

        let (pods, outside) = (of_pods(".metadata.uid"), admin.at(format!("{MACHINE}:30092")));
        assert_has(&sees_orders(&outside).unwrap_err(), "certificate");
        set_certificate("tls", &certificates, &[HOSTS[0], HOSTS[1], MACHINE]);
        wait_until("the new certificate", WAIT_TIMEOUT, || sees_orders(&outside) == Ok(true));
        assert_eq!(of_pods(".metadata.uid"), pods);

        scale_down(3);
        set_secret("users", "--from-literal admin=first --from-literal bob=new");
        upgrade("config.num.partitions=2").unwrap();
        assert_eq!(sees_orders(&auth("bob", "new")), Ok(false));
        a_user_stays_until_she_is_revoked();
        assert_has(&upgrade("fullnameOverride=").unwrap_err(), "with fullnameOverride=kafka");
        assert_has(&upgrade("users.existingSecret=").unwrap_err(), "security.protocol=SASL_SSL");
        check_load(load);

        // Volumes as the image leaves them in Docker, no fsGroup, and a new password.
        uninstall();
        run("chown -R 0:0 /var/lib/volumes && chmod 1777 /var/lib/volumes/*");
        run("kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce=baseline");
        set_secret("users", "--from-literal admin=second");
        install(&format!("{CLOSED},users.deleteOthers=true,storage.changeOwner=true,podSecurityContext.fsGroup=null"));
        assert_eq!(sees_orders(&auth("admin", "second")), Ok(true));
        assert_rejected("admin", "first");
        assert_rejected("bob", "new");
        check_pods();
    });
}

fn a_user_stays_until_she_is_revoked() {
    let ann = auth("ann", ODD_PASSWORD);
    assert_eq!(sees_orders(&ann), Ok(false));
    run("kubectl exec kafka-0 -- kafka-configs --bootstrap-server kafka-0.kafka-nodes.default.svc.cluster.local:9094 \
         --command-config /etc/raftsman/admin.properties --alter --user ann \
         --delete-config SCRAM-SHA-256,SCRAM-SHA-512");
    wait_until("a refusal", WAIT_TIMEOUT, || {
        sees_orders(&ann).is_err_and(|error| error.contains("invalid credentials"))
    });
}

fn auth(user: &str, secret: &str) -> Access {
    let password = Password { scram: Some(ScramMechanism::Sha512), user: user.to_owned(), secret: secret.to_owned() };
    let identity = Identity { trusted: Some("ca.crt".into()), certificate: None, password: Some(password) };
    Access { servers: format!("{SERVICE}:9092"), identity }
}

/// Waits for a response or a rejection. A first attempt may go to a name's previous address.
fn sees_orders(access: &Access) -> Result<bool, String> {
    wait_until_some("a pod to answer", WAIT_TIMEOUT, || {
        let described = Tools::at(access).ask(async |client| client.describe_topics(None).await);
        match described.map_err(|error| error.to_string()) {
            Err(error) if [" within ", "No route"].iter().any(|words| error.contains(words)) => None,
            described => Some(described.map(|metadata| metadata.topics.contains_key("orders"))),
        }
    })
}

#[track_caller]
fn assert_rejected(user: &str, secret: &str) {
    assert_has(&sees_orders(&auth(user, secret)).expect_err("a refusal"), "invalid credentials");
}

/// Another certificate of the same authority does not make a node.
fn unauthorized_clients_get_nothing(certificates: &Certificates) {
    assert_has(&sees_orders(&format!("{SERVICE}:9092").into()).expect_err("a refusal"), "TLS");
    let as_node = |certificate| Access {
        servers: "kafka-0.kafka-nodes.default.svc.cluster.local:9094".to_owned(),
        identity: Identity { trusted: Some(certificates.trusted()), certificate, password: None },
    };
    assert!(sees_orders(&as_node(None)).is_err());
    assert_eq!(sees_orders(&as_node(Some(certificates.issue("unknown", &[])))), Ok(false));
}

fn http_needs_authentication() {
    let curl = "curl --silent --show-error --fail --retry 5 --cacert ca.crt --header X-Raftsman-Console:1";
    let admin = r#"{"name": "admin", "password": "first"}"#;
    run(&format!("{curl} --cookie-jar cookies --json '{admin}' https://{SERVICE}:7092/api/login"));
    for (url, auth) in [
        (format!("https://{SERVICE}:8081/subjects"), "--user admin:first"),
        (format!("https://{SERVICE}:8082/topics"), "--user admin:first"),
        (format!("https://{SERVICE}:7092/api/topics"), "--cookie cookies"),
        ("kafka-nodes.default.svc.cluster.local:8080/metrics".to_owned(), "--oauth2-bearer scraper"),
    ] {
        assert_has(&try_run(&format!("{curl} {url}")).expect_err("a refusal"), "401");
        run(&format!("{curl} {auth} {url}"));
    }
}
