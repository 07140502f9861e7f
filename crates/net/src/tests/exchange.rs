//! Tests of `Exchange` and `PipelinedExchange` against a server that sends prepared bytes.

use std::io::ErrorKind;
use std::time::Duration;

use raftsman_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::{ApiKey, encode_response};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::{Exchange, ExchangeError, PipelinedExchange, Security, Stream, connect};

const VERSION: i16 = 2;
const MAX_BYTES: usize = 1000;
const LIMIT: Duration = Duration::from_secs(60);

/// Connects to a fake server that reads `requests` requests, sends `response` and keeps the connection open.
async fn server(requests: usize, response: Vec<u8>) -> Stream {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    raftsman_env::task::spawn(async move {
        let (mut socket, _) = listener.accept().await.unwrap();
        for _ in 0..requests {
            let length = socket.read_u32().await.unwrap();
            socket.read_exact(&mut vec![0; length as usize]).await.unwrap();
        }
        socket.write_all(&response).await.unwrap();
        std::future::pending::<()>().await;
    });
    connect("127.0.0.1", port, &Security::Plaintext).await.unwrap()
}

/// Builds a response frame with the correlation ID `id`. The throttle time is also `id`, so that tests can tell the
/// decoded responses apart.
fn response_frame(id: i32) -> Vec<u8> {
    let response = ApiVersionsResponse { throttle_time_ms: id, ..Default::default() };
    encode_response(ApiKey::ApiVersions, VERSION, id, &response).unwrap().into_contiguous().to_vec()
}

#[tokio::test]
async fn only_the_response_to_the_request_is_taken() {
    let ask = async |sent| {
        let mut exchange = Exchange::new(server(1, sent).await, None, MAX_BYTES);
        exchange.ask(&ApiVersionsRequest::default(), VERSION).await
    };
    assert_eq!(ask(response_frame(0)).await.unwrap().error_code, 0);
    for (sent, expected) in [
        (response_frame(1), "out of order"),
        ([response_frame(0), response_frame(1)].concat(), "without a request"),
        (b"HTTP/1.1 400".to_vec(), "does not speak Kafka's protocol"),
        (vec![0xff; 4], "does not speak Kafka's protocol"),
    ] {
        let error = ask(sent).await.unwrap_err();
        assert!(matches!(error, ExchangeError::Io(_)) && error.to_string().contains(expected), "{error}");
    }
    assert!(matches!(ask(vec![0; 4]).await, Err(ExchangeError::Decode(_))));
}

#[tokio::test]
async fn pipelined_callers_get_their_own_responses_and_a_timeout_ends_the_connection() {
    let exchange =
        PipelinedExchange::start(server(2, [response_frame(0), response_frame(1)].concat()).await, None, MAX_BYTES);
    let request = ApiVersionsRequest::default();
    let (first, second) = tokio::join!(exchange.ask(&request, VERSION, LIMIT), exchange.ask(&request, VERSION, LIMIT));
    assert_eq!([first.unwrap().throttle_time_ms, second.unwrap().throttle_time_ms], [0, 1]);
    let kind = async |timeout| std::io::Error::from(exchange.ask(&request, VERSION, timeout).await.unwrap_err()).kind();
    assert_eq!(kind(Duration::from_millis(10)).await, ErrorKind::TimedOut);
    assert_eq!(kind(LIMIT).await, ErrorKind::Other);
}
