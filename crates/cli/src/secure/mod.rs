//! `raftsman secure`: the certificates and settings of a secured cluster.
//!
//! [`plan`] says which nodes there are, [`property_files`] what their settings are, [`directory`]
//! writes the files, and [`report`] tells the user. `raftsman cluster --secure` uses the same
//! files.

mod directory;
mod plan;
mod property_files;
mod report;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::{program, say};

use directory::{CA_DAYS, SERVER_PROPERTIES, SecurityDirectory};
pub use directory::{JAVA_CLIENT, LIBRDKAFKA_CLIENT, PASSWORD};
use plan::{Hosts, LAST_PORT, Plan};
pub use property_files::{CA_CERTIFICATE, NODE_KEYSTORE, initial_user};
use report::Report;

pub const ADMIN: &str = "admin";

/// `raftsman secure`.
#[derive(Debug, Args)]
pub struct SecureArguments {
    /// Advertised host name or address of each node. Append alternative names with +, as in
    /// kafka1.example.com+10.0.0.1. Defaults to one node on localhost.
    #[arg(value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<Hosts>,
    /// Output directory.
    #[arg(long, value_name = "DIR", default_value = "./raftsman-secure")]
    dir: PathBuf,
    /// Where the nodes' directories will be installed on their hosts, such as /etc/raftsman.
    /// Defaults to the output directory.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["add", "renew"])]
    install_dir: Option<PathBuf>,
    /// Client port. The next two ports are used between nodes.
    #[arg(long, default_value_t = 9092, conflicts_with_all = ["add", "renew"])]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=i64::from(LAST_PORT)))]
    port: u16,
    /// Name of the initial super user.
    #[arg(long, value_name = "NAME", default_value = ADMIN, value_parser = user_name)]
    #[arg(conflicts_with_all = ["add", "renew"])]
    admin: String,
    /// Validity of the node certificates in days.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: u32,
    /// Add the hosts as brokers to the cluster in --dir.
    #[arg(long, requires = "hosts", conflicts_with = "renew")]
    add: bool,
    /// Rotate the keys and certificates of the given hosts, or of all nodes.
    #[arg(long)]
    renew: bool,
}

fn user_name(text: &str) -> Result<String, String> {
    let is_plain = text.chars().all(|c| c.is_ascii_alphanumeric() || "-._@".contains(c));
    match text {
        "ANONYMOUS" => Err("that name is reserved for unauthenticated clients".to_owned()),
        _ if text.is_empty() || !is_plain => Err("expected letters, digits and - . _ @".to_owned()),
        _ => Ok(text.to_owned()),
    }
}

pub fn run(arguments: &SecureArguments) -> Result<ExitCode, Failure> {
    say!("{}", execute(arguments, &program()).map_err(Failure::Message)?);
    Ok(ExitCode::SUCCESS)
}

/// Returns the text for the user.
fn execute(arguments: &SecureArguments, program: &str) -> Result<String, String> {
    let SecureArguments { hosts, dir, days, .. } = arguments;
    let (directory, shown) = (SecurityDirectory(dir), dir.display());
    let report = |plan| Ok::<_, String>(Report { program, dir, plan, expiry: directory.expiry(*days)? });
    match (directory.plan()?, arguments.add || arguments.renew) {
        (None, true) => Err(format!("{shown} has no cluster; give the directory of the first run with --dir")),
        (None, false) => {
            let plan = plan_of(arguments)?;
            directory.create(&plan, *days)?;
            Ok(report(&plan)?.created())
        }
        (Some(plan), false) if plan == plan_of(arguments)? => {
            Ok(format!("{shown} has this cluster already, and nothing was changed. --renew makes new certificates."))
        }
        (Some(plan), false) => Err(format!(
            "{shown} has the files of another cluster ({}), and they are not overwritten; add a node with --add, \
             replace certificates with --renew, or choose another --dir",
            plan.bootstrap_servers()
        )),
        (Some(mut plan), true) if arguments.add => {
            let ids = plan.add(hosts);
            directory.add(&plan, ids.clone(), *days)?;
            Ok(report(&plan)?.added(ids))
        }
        (Some(plan), true) => {
            let ids =
                ids_of(&plan, hosts).map_err(|error| format!("{}: {error}", dir.join(directory::PLAN).display()))?;
            directory.renew(&plan, &ids, *days)?;
            Ok(report(&plan)?.renewed(&ids))
        }
    }
}

fn plan_of(arguments: &SecureArguments) -> Result<Plan, String> {
    let hosts = if arguments.hosts.is_empty() { vec!["localhost".parse()?] } else { arguments.hosts.clone() };
    let install_dir = absolute(arguments.install_dir.as_ref().unwrap_or(&arguments.dir))?;
    Ok(Plan::new(hosts, arguments.port, &arguments.admin, &install_dir))
}

fn absolute(path: &Path) -> Result<PathBuf, String> {
    std::path::absolute(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// The ids of these nodes, or of all if none is named.
fn ids_of(plan: &Plan, hosts: &[Hosts]) -> Result<Vec<usize>, String> {
    let all = plan.nodes.keys().copied();
    let id = |named: &Hosts| {
        let host = named.advertised();
        let id = all.clone().find(|id| plan.node(*id).advertised() == host);
        let id = id.ok_or_else(|| format!("{host} is not a node of this cluster; add it with --add"))?;
        match named.certified().iter().find(|name| !plan.node(id).certified().contains(name)) {
            Some(new) => Err(format!("node {id} lacks the name {new}; add +{new} to its line first")),
            None => Ok(id),
        }
    };
    if hosts.is_empty() { Ok(all.collect()) } else { hosts.iter().map(id).collect() }
}

/// Makes the files for nodes on this machine, unless the directory has them. Returns the properties
/// file that all these nodes start from.
pub fn prepare_local(dir: &Path, port: u16) -> Result<PathBuf, String> {
    let directory = SecurityDirectory(dir);
    if directory.plan()?.is_none() {
        directory.create(&Plan::new(vec!["127.0.0.1".parse()?], port, ADMIN, &absolute(dir)?), CA_DAYS)?;
    }
    Ok(dir.join(property_files::node_directory(1)).join(SERVER_PROPERTIES))
}
