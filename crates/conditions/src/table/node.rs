//! Certificates, signing keys, budgets, connection limits and settings.

use super::{BROKEN_LINK, BROKER_DOWN, QUORUM_LOST, UNRESPONSIVE};
use crate::Line::{Each, Labelled};

kinds! {
    CERTIFICATE_EXPIRED = Critical "certificate-expired" "A certificate has expired" {
        line: Each("Certificate expired"),
        remedy: "Replace the keystore's file, which the node reloads automatically. Restart no node until then",
        page: "security/tls",
        causes: &[&QUORUM_LOST, &BROKER_DOWN, &BROKEN_LINK, &UNRESPONSIVE],
    }
    BUDGET_EXHAUSTED = Problem "budgets" "A broker has no room for new clients" {
        line: Labelled("Budget exhausted"),
        remedy: "Stop the named client, or raise the named setting",
        page: "client-budgets#make-room",
        alerts: &["RaftsmanClientBudgetRejects", "RaftsmanEstablishedProducersEvicted"],
    }
    BUDGET_FILLING = Warning "budget-filling" "A budget is nearly full" {
        remedy: "Stop the named client, or raise the named setting",
        page: "client-budgets#make-room",
        alerts: &["RaftsmanClientBudgetFills", "RaftsmanClientBudgetLacksReserve", "RaftsmanPartitionBudgetFills"],
    }
}
