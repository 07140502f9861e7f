use std::io::{Read, Write};
use std::net::Shutdown;
use std::time::Duration;

use super::{config, eventually, request, response, serve};
use crate::NetworkConfig;

#[test]
fn a_requested_close_delivers_all_responses_and_executes_no_later_request() {
    let net = serve(config());
    let mut socket = net.connect();
    socket.write_all(&[request(b'w', 1), request(b'w', 2), request(b'b', 3)].concat()).unwrap();
    eventually("the pipelined requests to begin", || net.log.begun.lock().len() == 2);
    *net.log.wants_close.lock() = true;
    socket.write_all(&request(b'e', 4)).unwrap();
    net.release();
    for id in 1..=3 {
        assert_eq!(response(&mut socket)[1], id);
    }
    assert_eq!(socket.read(&mut [0]).expect("the connection is not reset"), 0);
    assert_eq!(*net.log.begun.lock(), [1, 2, 3]);
}

#[test]
fn waiting_requests_learn_of_a_close_although_reading_is_paused() {
    let net = serve(NetworkConfig { max_in_flight_requests: 2, num_network_threads: 1, ..config() });
    let (mut closing, mut other) = (net.connect(), net.connect());
    closing.write_all(&[request(b'w', 1), request(b'w', 2)].concat()).unwrap();
    eventually("the pipeline to be full", || net.log.begun.lock().len() == 2);
    closing.shutdown(Shutdown::Write).unwrap();
    // After two round trips, the thread has seen the other socket's events too.
    for id in [3, 4] {
        other.write_all(&request(b'e', id)).unwrap();
        assert_eq!(response(&mut other)[1], id);
    }
    net.release();
    eventually("the close to be noticed", || net.log.completed_before_close.lock().is_some());
    assert!(*net.log.completed_before_close.lock() <= Some(2), "the waiting requests completed first");
}

#[test]
#[ignore = "slow"]
fn a_half_closed_connection_stays_open_while_its_requests_make_progress() {
    let net = serve(config());
    let mut socket = net.connect();
    // The responses exceed the socket buffers, and reading them takes longer than the 10 s for a closing connection.
    let ids = 0..120;
    socket.write_all(&Vec::from_iter(ids.clone().flat_map(|id| request(b'b', id)))).unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    for id in ids {
        assert_eq!(response(&mut socket)[0], id);
        std::thread::sleep(Duration::from_millis(130));
    }
    assert_eq!(socket.read(&mut [0]).expect("the connection is not reset"), 0);
}
