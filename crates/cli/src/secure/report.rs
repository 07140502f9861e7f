//! Tells the user what was written and what to run next.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::SystemTime;

use chrono::{DateTime, Utc};

use super::directory::{CA_KEY, JAVA_CLIENT, LIBRDKAFKA_CLIENT, PASSWORD, PLAN, SERVER_PROPERTIES};
use super::plan::Plan;
use super::property_files::{CA_CERTIFICATE, NODE_KEYSTORE, node_directory};

pub struct Report<'a> {
    /// How the user calls this program.
    pub program: &'a str,
    pub dir: &'a Path,
    pub plan: &'a Plan,
    pub expiry: SystemTime,
}

impl Report<'_> {
    pub fn created(&self) -> String {
        let Report { program, plan, .. } = self;
        let (dir, admin, servers) = (self.dir.display(), &plan.admin, plan.bootstrap_servers());
        let [java, librdkafka] = [JAVA_CLIENT, LIBRDKAFKA_CLIENT].map(|name| self.dir.join(name));
        let connection = format!("--bootstrap-server {servers} --command-config {}", java.display());
        let files = [
            (CA_KEY, "the CA's private key, for --add and --renew; keep it off the nodes".to_owned()),
            (CA_CERTIFICATE, "the CA certificate, which every client needs".to_owned()),
            (JAVA_CLIENT, format!("the administrator {admin}, for Kafka's tools and Java's clients")),
            (LIBRDKAFKA_CLIENT, "the same for kcat and other clients on librdkafka".to_owned()),
            (PASSWORD, "the administrator's password, also for the console".to_owned()),
            (PLAN, "the list of nodes, for later runs of this command".to_owned()),
        ];
        format!(
            "Wrote the files of a secured cluster into {dir}. Only you can read those with secrets.\n\n\
             {}{}\n\
             Then use it as the administrator:\n  \
             {program} health {connection}\n  \
             kcat -F {} -L\n\n\
             Create a user and ACLs for an application:\n  \
             {program} kafka-configs {connection} \\\n    \
             --alter --entity-type users --entity-name app --add-config 'SCRAM-SHA-512=[password=CHOOSE-ONE]'\n  \
             {program} kafka-acls {connection} \\\n    \
             --add --allow-principal User:app --producer --consumer --topic orders --group app\n\n\
             {}",
            files.iter().map(|(name, what)| row(name, what)).collect::<String>(),
            self.nodes(1..=plan.nodes.len()),
            librdkafka.display(),
            self.expiry_note()
        )
    }

    pub fn added(&self, ids: RangeInclusive<usize>) -> String {
        format!(
            "Wrote into {}, with the same CA:\n\n\
             {}\n\
             The other nodes and the clients need no change. `{} balance --execute` moves replicas to a new broker.\n\
             {}",
            self.dir.display(),
            self.nodes(ids),
            self.program,
            self.expiry_note()
        )
    }

    pub fn renewed(&self, ids: &[usize]) -> String {
        let line = |id: &usize| {
            let name = Path::new(&node_directory(*id)).join(NODE_KEYSTORE);
            let (from, to) = (self.dir.join(&name), self.plan.install_dir.join(&name));
            format!("  {} goes to {} on {}\n", from.display(), to.display(), self.plan.node(*id).advertised())
        };
        format!(
            "Replaced keys and certificates, with the same CA:\n\
             {}\n\
             A running node reloads the file automatically. Clients need no change.\n\
             {}",
            ids.iter().map(line).collect::<String>(),
            self.expiry_note()
        )
    }

    fn nodes(&self, ids: RangeInclusive<usize>) -> String {
        let Report { program, plan, .. } = self;
        let directory = |id| {
            let roles = if id <= plan.controllers { "broker and controller" } else { "broker" };
            let what = format!("key, certificate and settings of {} ({roles})", plan.node(id).advertised());
            row(&format!("{}/", node_directory(id)), &what)
        };
        let start = |id| {
            let file = plan.install_dir.join(node_directory(id)).join(SERVER_PROPERTIES);
            format!("  {program} server {}    # on {}\n", file.display(), plan.node(id).advertised())
        };
        let next = if ids.clone().all(|id| plan.node(id).is_loopback()) {
            "Start it:".to_owned()
        } else {
            format!(
                "Copy each node's directory into {} on its machine, for the user that runs the node.\n\
                 Clients need port {} there, and nodes {} and {}. The data goes to log.dirs in its \
                 {SERVER_PROPERTIES}. Start each:",
                plan.install_dir.display(),
                plan.port,
                plan.port + 1,
                plan.port + 2
            )
        };
        format!("{}\n{next}\n{}", ids.clone().map(directory).collect::<String>(), ids.map(start).collect::<String>())
    }

    fn expiry_note(&self) -> String {
        format!(
            "The new certificates expire on {}. Before that, run `{} secure --dir {} --renew`.",
            DateTime::<Utc>::from(self.expiry).date_naive(),
            self.program,
            self.dir.display()
        )
    }
}

fn row(name: &str, what: &str) -> String {
    format!("  {name:29}{what}\n")
}
