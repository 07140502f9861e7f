//! A cluster with dedicated controllers, mTLS inside, OAuth and another certificate outside, and topics from Git.

use std::path::Path;

use raftsman_testkit::{Access, Certificates, Identity, Tools, WAIT_TIMEOUT, repository, wait_until};

use super::rig::{
    MACHINE, SERVICE, assert_has, check_load, check_pods, helm_test, in_kubernetes, of_pods, run, set_certificate,
    set_secret, start_load, try_run, uninstall, upgrade,
};

const VALUES: &str = "
fullnameOverride: kafka
dnsCacheSeconds: 5
resources: null
dedicatedControllers: {enabled: true}
tls: {existingSecret: tls}
clients: {authentication: mtls, caSecret: applications}
external: {enabled: true, tlsSecret: public, authentication: oauth}
oauth: {jwksUrl: 'file:/etc/oauth/keys.json', issuer: issuer, audience: kafka}
extraVolumes: [{name: keys, secret: {secretName: keys}}]
extraVolumeMounts: [{name: keys, mountPath: /etc/oauth}]
apply:
  file:
    topics: [{name: invoices, partitions: 2, config: {retention.ms: 604800000}}]
";

#[test]
#[ignore = "long: starts a Kubernetes"]
fn dedicated_controllers_serve_brokers_with_mtls_and_oauth() {
    in_kubernetes(|| {
        let [nodes, public, applications] = ["a", "b", "c"].map(|name| Certificates::create(Path::new(name)));
        set_certificate("tls", &nodes, &[SERVICE, "*.kafka-nodes.default.svc.cluster.local"]);
        set_certificate("public", &public, &[MACHINE]);
        set_secret("applications", &format!("--from-file ca.crt={}", applications.trusted().display()));
        let testdata = repository().join("crates/sasl/testdata").display().to_string();
        set_secret("keys", &format!("--from-file {testdata}/keys.json"));
        std::fs::write("values.yaml", VALUES).unwrap();
        run("helm install kafka \"$CHART\" --values values.yaml --wait");
        helm_test();

        let with = |certificate| Access {
            servers: format!("{SERVICE}:9092"),
            identity: Identity { trusted: Some(nodes.trusted()), certificate, password: None },
        };
        let shop = with(Some(applications.issue("shop", &[])));
        assert_eq!(Tools::at(&shop).describe("invoices").unwrap().len(), 2);
        for certificate in [None, Some(public.issue("unauthenticated", &[]))] {
            assert!(Tools::at(with(certificate)).describe("invoices").is_err());
        }
        let list_with = |token: &str| {
            run(&format!("{token} >token"));
            let properties = format!(
                "security.protocol=SASL_SSL\nssl.truststore.location={}\nsasl.mechanism=OAUTHBEARER\n\
                 sasl.oauthbearer.token.endpoint.url=file:{}",
                public.trusted().display(),
                std::path::absolute("token").unwrap().display()
            );
            std::fs::write("oauth.properties", properties).unwrap();
            Tools::at(format!("{MACHINE}:30092")).run("kafka-topics", &["--list", "--command-config=oauth.properties"])
        };
        assert_has(&list_with(&format!("head -n 1 {testdata}/tokens.txt")).unwrap(), "invoices");
        assert!(list_with(&format!("head -n 1 {testdata}/tokens.txt | sed 's/DH8b/DH8c/'")).is_err());

        let (load, before) = (start_load(&shop), of_pods(".metadata.uid"));
        assert_eq!(before.len(), 6);
        assert_has(&upgrade("oauth.jwksUrl=file:/etc/oauth/typo.json").unwrap_err(), "would not start");
        assert_has(&upgrade("dedicatedControllers.enabled=false").unwrap_err(), "cannot be changed");
        upgrade("config.num.partitions=2").unwrap();
        assert!(of_pods(".metadata.uid").iter().all(|pod| !before.contains(pod)));
        check_load(load);
        wait_until("one budget for all pods", WAIT_TIMEOUT, || {
            run("sleep 1; kubectl get pdb kafka -o 'jsonpath={.status.desiredHealthy} {.status.currentHealthy}'")
                == "5 6"
        });

        check_pods();
        uninstall();
        let combined = try_run("helm install kafka \"$CHART\" --set fullnameOverride=kafka");
        assert_has(&combined.unwrap_err(), "cannot be changed");
    });
}
