//! What TLS, ACLs and quotas cost, and what strangers can do to a node and its users. Each part
//! compares two states of one node.

mod acls;
mod floods;
mod memory;
mod quotas;
mod tls;

use std::net::SocketAddr;
use std::path::PathBuf;

use raftsman_client::{ClientError, ClientOptions, Connection};
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_testkit::{ClusterOptions, Identity, ProcessCluster};

use crate::growth::requests::PRODUCE;
use crate::report::Result;

pub const PARTS: [&str; 5] = ["tls", "acls", "quotas", "floods", "memory"];
const TOPIC: &str = "orders";

pub fn run(parts: &[String]) -> Result {
    for (name, run) in PARTS.into_iter().zip([tls::run, acls::run, quotas::run, floods::run, memory::run]) {
        if parts.iter().any(|part| part == name) {
            println!("\n{name}");
            run()?;
        }
    }
    Ok(())
}

/// One node that is not started yet. Like Kafka it does not flush, so that the disk hides nothing.
fn prepare_node(program: Option<PathBuf>) -> ProcessCluster {
    let options = ClusterOptions::new(1, &[("durability", "written")]);
    ProcessCluster::prepare(&ClusterOptions { program, ends_with_thread: true, ..options })
}

fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

async fn connect(address: SocketAddr, identity: &Identity) -> Result<Connection, ClientError> {
    let options = ClientOptions { security: identity.security(), ..ClientOptions::default() };
    Connection::open(&address.ip().to_string(), address.port(), &options).await
}

/// Sends a request for one partition, which must be carried out.
async fn write(connection: &Connection, request: &ProduceRequest) -> Result {
    match connection.request(request, PRODUCE).await?.responses[0].partition_responses[0].error_code {
        0 => Ok(()),
        code => Err(format!("a Produce was answered with error {code}").into()),
    }
}
