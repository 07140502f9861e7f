//! Single connections of our own clients, for loads that choose each request.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures::future::try_join_all;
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

/// Sends a request for one topic, which must be carried out.
pub async fn write(connection: &Connection, request: &ProduceRequest) -> Result {
    let response = connection.request(request, PRODUCE).await?;
    match response.responses[0].partition_responses.iter().map(|it| it.error_code).find(|code| *code != 0) {
        None => Ok(()),
        Some(code) => Err(format!("a Produce was answered with error {code}").into()),
    }
}

/// Repeats each request on its own connection, with five in flight as Kafka's producer has. Returns the requests
/// per second.
pub fn saturate(broker: SocketAddr, requests: &[ProduceRequest], duration: Duration) -> Result<f64> {
    let began = Instant::now();
    let repeat = async |connection: &Connection, request: &ProduceRequest| -> Result<u32> {
        let mut count = 0;
        while began.elapsed() < duration {
            write(connection, request).await?;
            count += 1;
        }
        Ok(count)
    };
    let producer = async |request: &ProduceRequest| -> Result<Vec<u32>> {
        let connection = connect(broker, &Identity::default()).await?;
        try_join_all((0..5).map(|_| repeat(&connection, request))).await
    };
    let counts = block_on(try_join_all(requests.iter().map(|request| producer(request))))?;
    Ok(f64::from(counts.iter().flatten().sum::<u32>()) / began.elapsed().as_secs_f64())
}
