//! Scenarios with a single fault that stays in place.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::{Fault, Scenario};

/// A fault and its nodes, written as `CutOneWay:1:2`. The id of the first voter stands for the controller that is active
/// when the fault begins, and the reverse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastingFault {
    pub fault: Fault,
    pub node: i32,
    /// The destination of the blocked traffic. Equal to `node` if the fault concerns one node.
    pub other: i32,
}

impl Scenario {
    /// A run in which each broker leads one partition, and each partition has a producer. The fault outlasts
    /// the quiet period of a demotion.
    pub fn with_lasting(seed: u64, controllers: i32, dedicated: bool, lasting: Option<LastingFault>) -> Scenario {
        let brokers = if dedicated { 3 } else { controllers };
        Scenario {
            brokers,
            controllers,
            dedicated,
            lasting,
            partitions: brokers,
            changelog: Vec::new(),
            moves: false,
            directories: false,
            living: false,
            throttles: false,
            tiered: false,
            backups: false,
            stormy: Duration::from_secs(45),
            faults: Vec::new(),
            ..Scenario::only_changelog(seed)
        }
    }

    /// Every single cut and impairment, with three and five voters, combined and dedicated.
    pub fn every_lasting(seed: u64) -> Vec<Scenario> {
        let of_layout = |(controllers, dedicated)| {
            let layout = Scenario::with_lasting(seed, controllers, dedicated, None);
            layout.single_faults().into_iter().map(move |fault| Scenario { lasting: Some(fault), ..layout.clone() })
        };
        [(3, false), (3, true), (5, false), (5, true)].into_iter().flat_map(of_layout).collect()
    }

    fn single_faults(&self) -> Vec<LastingFault> {
        let voters = self.voters();
        let nodes = BTreeSet::from_iter((1..=self.brokers).chain(self.voters()));
        let is_possible = |&LastingFault { fault, node, other }: &LastingFault| match fault {
            Fault::CutOneWay => node != other,
            Fault::CutPair => node < other,
            Fault::BlockBrokerPort => node != other && other <= self.brokers,
            Fault::BlockControllerPort => node != other && voters.contains(&other),
            _ if node != other => false,
            Fault::UnreachableBroker | Fault::ReturnUnreachable | Fault::FullDisk => node <= self.brokers,
            Fault::UnreachableController => voters.contains(&node),
            Fault::CutFromBrokers => self.dedicated,
            _ => true,
        };
        let mut all = Vec::new();
        for &fault in Fault::CUTS.iter().chain(Fault::IMPAIRMENTS) {
            for &node in &nodes {
                all.extend(nodes.iter().map(|&other| LastingFault { fault, node, other }).filter(is_possible));
            }
        }
        all
    }
}

impl fmt::Display for LastingFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.fault, self.node, self.other)
    }
}

impl FromStr for LastingFault {
    type Err = String;

    fn from_str(text: &str) -> Result<LastingFault, String> {
        let invalid = || format!("{text} is not FAULT:NODE:NODE");
        let [fault, node, other] = text.split(':').collect::<Vec<_>>()[..] else { return Err(invalid()) };
        let id = |text: &str| text.parse().map_err(|_| invalid());
        Ok(LastingFault { fault: fault.parse()?, node: id(node)?, other: id(other)? })
    }
}
