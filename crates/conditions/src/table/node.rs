//! Certificates, signing keys, budgets, connection limits, settings and a node's own services.

use super::{
    BROKEN_LINK, BROKER_DOWN, CHECK_FAILED, NOT_CHECKED, QUORUM_LOST, UNREACHABLE, UNRESPONSIVE, VOTER_MISSING,
};
use crate::Line::{Advice, Each, Labelled};

kinds! {
    CERTIFICATE_EXPIRED = Critical "certificate-expired" "A certificate has expired or is not valid yet" {
        line: Each("Invalid certificate"),
        remedy: "Check the node's clock, and replace the certificate's file, which the node reloads automatically. \
                 Restart no node until then",
        page: "security/tls#rotate-a-certificate",
        causes: &[&QUORUM_LOST, &BROKER_DOWN, &UNREACHABLE, &BROKEN_LINK, &UNRESPONSIVE, &HANDSHAKES_FAILING],
        affects_peers: true,
    }
    CERTIFICATE_EXPIRING = Warning "certificate-expiring" "A certificate needs renewal" {
        remedy: "Replace the certificate's file, which the node reloads automatically",
        page: "security/tls#rotate-a-certificate",
        alerts: &["RaftsmanCertificateExpiring", "RaftsmanCertificateExpiryImminent"],
    }
    CERTIFICATE_NOT_LOADED = Warning "certificate-not-loaded" "A changed keystore or truststore is not in use" {
        remedy: "Correct the file or the setting. The node retries automatically, but may not start with that file",
        page: "security/tls#rotate-a-certificate",
    }
    HANDSHAKES_FAILING = Warning "handshakes-failing" "TLS handshakes keep failing because of a certificate" {
        remedy: "Check the certificate and truststore of the client at that address, and the dates of the CAs",
        page: "security/tls#rotate-a-certificate",
    }
    RESTART_LOCKOUT = Warning "restart-lockout" "A node's certificates would not work after a restart" {
        remedy: "Write the dynamic keystore and truststore into `server.properties`, and then restart the node",
        page: "security/tls#rotate-a-certificate",
    }
    SIGNING_KEYS_MISSING = Critical "signing-keys-missing" "A node lacks the signing keys of OAuth tokens" {
        line: Each("No signing keys"),
        remedy: "Check `sasl.oauthbearer.jwks.endpoint.url`, and that the node can reach and trusts the provider. \
                 Restart no other node until then",
        page: "security/logins#provider-outages",
    }
    SIGNING_KEYS_STALE = Warning "signing-keys-stale" "Signing keys cannot be refreshed" {
        remedy: "Check the provider and the node's connection to it. Restart no node until then",
        page: "security/logins#provider-outages",
    }
    BUDGET_EXHAUSTED = Problem "budgets" "A broker has no room for new clients" {
        line: Labelled("Budget exhausted"),
        remedy: "Stop the named client, or raise the named setting",
        page: "memory-limits#make-room",
        causes: &[&super::REQUESTS_FAILING],
        alerts: &["RaftsmanClientBudgetRejects", "RaftsmanEstablishedProducersEvicted"],
    }
    BUDGET_FILLING = Warning "budget-filling" "A budget is nearly full" {
        line: Advice,
        remedy: "Stop the named client, or raise the named setting",
        page: "memory-limits#make-room",
        alerts: &["RaftsmanClientBudgetFills", "RaftsmanClientBudgetLacksReserve", "RaftsmanPartitionBudgetFills"],
    }
    CONNECTIONS_EXHAUSTED = Critical "connections-exhausted" "A connection limit locks out clients" {
        line: Each("Connection limit reached"),
        remedy: "Stop the application that leaks connections, or raise the named limit",
        page: "limits#connections",
        causes: &[&UNREACHABLE, &UNRESPONSIVE, &NOT_CHECKED, &CHECK_FAILED],
    }
    CONNECTIONS_LIMITED = Warning "connections-limited" "A connection limit rejects or delays some clients" {
        remedy: "Stop the client that opens too many connections, or raise the named limit",
        page: "limits#connections",
    }
    CONNECTIONS_FILLING = Warning "connections-filling" "A connection limit is nearly reached" {
        remedy: "Stop the application that leaks connections, or raise the named limit",
        page: "limits#connections",
        alerts: &["RaftsmanFilesRunOut"],
    }
    THREADS_EXHAUSTED = Warning "threads-exhausted" "A node cannot start threads" {
        remedy: "Raise the limit of tasks: `TasksMax` of the unit, the PID limit of the container, or `ulimit -u`",
        page: "limits#threads",
    }
    NETWORK_MEMORY = Warning "network-memory" "Clients wait for request or response memory" {
        remedy: "Look for slow clients, or give the node more memory and raise the named setting",
        page: "limits#requests-and-memory",
    }
    REQUESTS_BLOCKED = Problem "requests-blocked" "Requests get no memory" {
        line: Each("Requests blocked"),
        remedy: "Stop the clients that send large requests slowly, or give the node more memory and raise the named \
                 setting",
        page: "limits#requests-and-memory",
        causes: &[&NETWORK_MEMORY],
    }
    QUOTA_THROTTLING = Warning "quota-throttling" "A quota keeps throttling clients" {
        remedy: "Raise the quota with `kafka-configs`, unless the throttling is intended",
        page: "quotas#find-throttled-clients",
        shows_settings: true,
    }
    SETTING_IGNORED = Warning "setting-ignored" "A setting has no effect" {
        remedy: "Change the value with `kafka-configs`, or correct the node's settings and restart it",
        page: "troubleshooting#a-setting-has-no-effect",
        shows_settings: true,
    }
    SETTING_NOT_APPLIED = Warning "setting-not-applied" "A dynamic setting has no effect" {
        remedy: "Correct or delete the setting with `kafka-configs`",
        page: "troubleshooting#a-setting-has-no-effect",
        shows_settings: true,
    }
    VOTER_ADDRESS = Warning "voter-address" "A controller's address is outdated" {
        remedy: "Update `controller.quorum.voters`, and restart the nodes one at a time",
        page: "recovery#a-host-is-lost",
    }
    NOT_VOTING = Problem "not-voting" "A running controller does not vote" {
        line: Each("Not voting"),
        remedy: "Stop no other controller. If this one does not catch up, read its log",
        page: "metadata-quorum#outdated-and-copied-directories",
        causes: &[&VOTER_MISSING],
    }
    API_DOWN = Critical "api-down" "A node does not serve its schema registry or REST proxy" {
        line: Each("Service down"),
        remedy: "Read the node's log. If the port cannot be opened, choose a free one. Then restart the node",
        page: "troubleshooting#a-node-does-not-start-or-join",
    }
    MONITORING_DOWN = Warning "monitoring-down" "A node does not serve its console, probes or metrics" {
        remedy: "Read the node's log. If the port cannot be opened, choose a free one. Then restart the node",
        page: "troubleshooting#a-node-does-not-start-or-join",
    }
    REGISTRY_FAILING = Critical "registry-failing" "The schema registry cannot use its topic" {
        line: Each("Schema registry failing"),
        remedy: "Check the replicas and settings of the topic `_schemas`",
        page: "schemas#storage-and-availability",
    }
    INTERNAL_TOPIC_MISSING = Critical "internal-topic-missing" "An internal topic cannot be created" {
        line: Each("Internal topic missing"),
        remedy: "Start more brokers, or lower the named replication factor on all brokers and restart them",
        page: "replication#internal-topics",
        causes: &[&TOO_FEW_BROKERS],
    }
    TOO_FEW_BROKERS = Warning "too-few-brokers" "The first consumer group will fail" {
        remedy: "Start more brokers, or lower `offsets.topic.replication.factor` on all brokers and restart them",
        page: "replication#internal-topics",
    }
    COORDINATOR_FAILING = Critical "coordinator-failing" "A coordinator cannot load its state or end transactions" {
        line: Each("Coordinator failing"),
        remedy: "Bring the replicas of the named partition back in sync, and read its leader's log",
        page: "replication#coordinator-failover",
    }
    TASK_FAILING = Warning "task-failing" "A background task keeps failing" {
        remedy: "Remove the named cause. The node retries automatically",
        page: "troubleshooting#before-you-start",
    }
    PANIC = Warning "panic" "A node has survived a bug" {
        remedy: "Report the line with `panicked at` from the node's log. The warning ends after an hour",
        page: "troubleshooting#before-you-start",
    }
}
