//! Single connections of our own clients, for loads that choose each request.

use std::net::SocketAddr;

use raftsman_client::{ClientError, ClientOptions, Connection};
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_testkit::Identity;

use crate::growth::requests::PRODUCE;
use crate::report::Result;

pub fn block_on<T>(work: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work)
}

pub async fn connect(address: SocketAddr, identity: &Identity) -> Result<Connection, ClientError> {
    let options = ClientOptions { security: identity.security(), ..ClientOptions::default() };
    Connection::open(&address.ip().to_string(), address.port(), &options).await
}

/// Sends a request for one partition, which must be carried out.
pub async fn write(connection: &Connection, request: &ProduceRequest) -> Result {
    match connection.request(request, PRODUCE).await?.responses[0].partition_responses[0].error_code {
        0 => Ok(()),
        code => Err(format!("a Produce was answered with error {code}").into()),
    }
}
