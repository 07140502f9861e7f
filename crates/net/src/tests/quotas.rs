//! Tests of connections from addresses that exceed `connection_creation_rate`.

use std::io::Write;
use std::time::Duration;

use super::{config, is_closed, request, response, serve};

const BRIEFLY: Result<(), Duration> = Err(Duration::from_millis(1));
const FOR_LONG: Result<(), Duration> = Err(Duration::from_secs(3600));

#[test]
fn a_held_connection_is_served_if_its_quota_has_space_then_and_closed_otherwise() {
    let net = serve(config());
    net.log.admissions.lock().extend([BRIEFLY, Ok(()), BRIEFLY, BRIEFLY]);
    let mut served = net.connect();
    served.write_all(&request(b'e', 1)).unwrap();
    assert_eq!(response(&mut served)[1], 1);
    assert!(is_closed(&mut net.connect()));
}

#[test]
fn held_connections_are_limited_and_delay_no_other() {
    let net = serve(config());
    net.log.admissions.lock().extend([FOR_LONG; 17]);
    let _held: Vec<_> = (0..16).map(|_| net.connect()).collect();
    assert!(is_closed(&mut net.connect()));
    let mut other = net.connect();
    other.write_all(&request(b'e', 1)).unwrap();
    assert_eq!(response(&mut other)[1], 1);
}
