use std::io::{Read, Write};

use super::{config, eventually, request, response, serve};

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
