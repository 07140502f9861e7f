//! What the outside view of `raftsman health` shows: reachability, the quorum and the ISRs.

use super::{
    CHECK_FAILED, CONDITIONS_UNKNOWN, COORDINATOR_FAILING, CORRUPTION_UNKNOWN, DELETION_UNKNOWN, HIDDEN,
    INTERNAL_TOPIC_MISSING, ISR_UNCONFIRMED, LINKS_UNKNOWN, NOT_CHECKED, REGISTRY_FAILING, REQUESTS_FAILING,
};
use crate::Line::{Advice, Each, Joined, Labelled, Summary};

kinds! {
    DIFFERENT_CLUSTER = Problem "different-cluster" "An address leads to another cluster" {
        line: Labelled("Different cluster ID"),
        remedy: "Clients may write to the other cluster. Decide which cluster to keep before you change anything",
        page: "scaling#two-clusters",
        causes: &[&BROKER_DOWN, &VOTER_MISSING, &UNRESPONSIVE],
        category: "addresses",
    }
    WRONG_ADDRESS = Problem "wrong-address" "An address does not lead to its node" {
        line: Labelled("Wrong advertised.listeners"),
        remedy: "Give each broker its own address in `advertised.listeners`",
        page: "troubleshooting#clients-connect-then-time-out",
        causes: &[&BROKEN_LINK, &UNRESPONSIVE],
        category: "addresses",
    }
    QUORUM_LOST = Critical "quorum-lost" "The quorum is not responding" {
        line: Summary("Quorum: unknown"),
        remedy: "Start the missing controllers with their original disks, or repair their network. If a disk is gone, \
                 check the majority before you replace it",
        page: "recovery#the-quorum-is-lost",
        causes: &[&STALE_METADATA, &NO_CONTROLLER],
        affects_peers: true,
        category: "quorum",
        alerts: &["RaftsmanNoController"],
    }
    STALE_METADATA = Critical "stale" "The state of the cluster is unknown" {
        line: Labelled("Stale metadata"),
        remedy: "Ask another broker. If it reports the same, restore the quorum",
        page: "recovery#the-quorum-is-lost",
        causes: &[&NO_CONTROLLER],
    }
    NO_CONTROLLER = Critical "controller" "There is no active controller" {
        line: Summary("Controller: none"),
        remedy: "Start the controllers with their original disks",
        page: "recovery#the-quorum-is-lost",
        causes: &[
            &BROKER_DOWN, &UNREACHABLE, &UNRESPONSIVE, &DELETION_UNKNOWN, &LINKS_UNKNOWN, &ISR_UNCONFIRMED,
            &INTERNAL_TOPIC_MISSING, &HIDDEN, &METADATA_LEVEL,
        ],
    }
    BROKER_DOWN = Problem "fenced" "A broker is down" {
        line: Summary("State: fenced"),
        remedy: "Start the broker with its original disks. If they are gone, replace its host, but only while a \
                 controller is active. If it is running, check its connection to the controllers",
        page: "recovery#a-host-is-lost",
        causes: &[&VOTER_MISSING, &OFFLINE, &UNDER_MIN_ISR, &DEMOTED, &UNRESPONSIVE],
        alerts: &["RaftsmanNodeDown", "RaftsmanNodeMissing", "RaftsmanNotReady"],
    }
    BROKER_REPAIR = Warning "broker-repair" "A broker's replicas have to be rebuilt" {
        line: Labelled("Rebuild"),
        remedy: "Start the broker, or wait for the other brokers. If the finding names an obstacle, remove it",
        page: "scaling#lost-brokers",
    }
    BROKER_REPLACED = Warning "broker-replaced" "A lost broker is no longer needed" {
        line: Advice,
        remedy: "Unregister it with the printed command, or start it and run `raftsman balance --execute`",
        page: "scaling#lost-brokers",
    }
    UNREACHABLE = Critical "unreachable" "Clients on this host cannot reach a broker" {
        line: Each("Unreachable broker"),
        remedy: "Check that the broker runs. Then check the firewall, DNS and its `advertised.listeners`",
        page: "troubleshooting#clients-connect-then-time-out",
        causes: &[&VOTER_MISSING, &BROKEN_LINK, &UNRESPONSIVE, &NOT_CHECKED],
    }
    UNRESPONSIVE = Problem "unresponsive" "A broker serves no requests" {
        line: Labelled("Unresponsive"),
        remedy: "Wait if the broker is starting, or read its log",
        page: "troubleshooting#a-node-does-not-start-or-join",
        causes: &[&UNSERVED, &CHECK_FAILED, &CORRUPTION_UNKNOWN],
        category: "addresses",
    }
    BROKEN_LINK = Problem "network" "Brokers cannot reach each other" {
        line: Labelled("Broken link"),
        remedy: "Check the firewall, routes and DNS for the inter-broker address that each broker advertises",
        page: "troubleshooting#broken-links",
        causes: &[&DEMOTED, &UNDER_MIN_ISR],
        alerts: &["RaftsmanBrokerLinkBroken"],
    }
    DEMOTED = Problem "demoted" "A broker is demoted" {
        line: Labelled("Demoted"),
        remedy: "Repair the disk, CPU or network that the finding names. The demotion then ends automatically",
        page: "troubleshooting#a-broker-is-demoted",
        causes: &[&UNDER_MIN_ISR],
        alerts: &["RaftsmanBrokerDemoted"],
    }
    VOTER_MISSING = Problem "voter-missing" "The quorum lacks a voter" {
        line: Summary("Quorum: … Missing"),
        remedy: "Start the missing controllers with their original disks. If a disk is gone, check the majority before \
                 you replace it",
        page: "recovery#the-quorum-is-lost",
        causes: &[&CHECK_FAILED, &CONDITIONS_UNKNOWN],
        category: "quorum",
    }
    OFFLINE = Critical "offline" "Partitions are offline" {
        line: Joined("Without leader"),
        remedy: "Start the replicas' brokers with their original disks. An unclean election can lose records",
        page: "troubleshooting#a-partition-is-offline",
        causes: &[&UNDER_REPLICATED, &COORDINATOR_FAILING, &REGISTRY_FAILING, &REQUESTS_FAILING],
        alerts: &["RaftsmanPartitionsOffline"],
    }
    UNSERVED = Critical "unserved" "Some leaders are not serving" {
        line: Each("Not served"),
        remedy: "Repeat the check, then read the leader's log",
        page: "troubleshooting#before-you-start",
    }
    UNDER_MIN_ISR = Critical "min-isr" "Partitions are rejecting writes with acks=all" {
        line: Joined("Below min.insync.replicas"),
        remedy: "Bring the missing replicas back",
        page: "troubleshooting#partitions-are-under-replicated",
        causes: &[&UNDER_REPLICATED, &COORDINATOR_FAILING, &REGISTRY_FAILING],
        alerts: &["RaftsmanTooFewInSync"],
    }
    UNDER_REPLICATED = Problem "under-replicated" "Partitions are under-replicated" {
        line: Joined("Under-replicated"),
        remedy: "Wait if a broker has just returned, or if replicas are being moved. If the number does not fall, find \
                 the cause",
        page: "troubleshooting#partitions-are-under-replicated",
        alerts: &["RaftsmanUnderReplicated"],
    }
    MAINTENANCE = Warning "maintenance" "A node is in maintenance" {
        line: Labelled("Maintenance"),
        remedy: "Run `raftsman maintenance stop NODE` when you are done",
        page: "operations#maintenance",
        category: "maintenance",
        alerts: &["RaftsmanMaintenanceForgotten"],
    }
    SINGLE_REPLICA = Warning "single-replica" "Topics depend on a single broker" {
        line: Advice,
        remedy: "Add replicas with the printed command",
        page: "production#checklist",
    }
    LOW_MIN_ISR = Warning "low-min-isr" "Internal topics accept writes with one copy" {
        line: Advice,
        remedy: "Raise their `min.insync.replicas` with the printed command",
        page: "production#checklist",
    }
    SHARED_RACK = Warning "shared-rack" "Replicas share a rack" {
        line: Advice,
        remedy: "Separate them with `raftsman balance --execute`",
        page: "scaling",
    }
    MISSING_RACK = Warning "missing-rack" "Only some brokers have a rack" {
        line: Advice,
        remedy: "Set `broker.rack` on the others, and restart them",
        page: "scaling#racks",
    }
    PREFERRED_RACK = Warning "preferred-rack" "Leaders cannot be in their preferred rack" {
        line: Advice,
        remedy: "Correct `leader.preferred.racks`, or add the missing replicas with `raftsman balance --execute`",
        page: "scaling#prefer-racks-for-leaders",
    }
    QUORUM_IN_ONE_RACK = Warning "quorum-in-one-rack" "The quorum depends on one rack" {
        line: Advice,
        remedy: "Add a controller in another rack, and remove one from this rack",
        page: "scaling#racks",
    }
    METADATA_LEVEL = Warning "metadata-level" "An upgrade is not finalized" {
        line: Advice,
        remedy: "Once all nodes are upgraded and you need no rollback, run the printed command",
        page: "upgrading#rolling-upgrade",
    }
    OPEN_LISTENER = Warning "open-listener" "Some listeners require no authentication" {
        remedy: "Secure these listeners, or let only the nodes reach them",
        page: "security#ports-to-protect",
    }
}
