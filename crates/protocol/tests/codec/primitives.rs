use std::collections::HashMap;

use bytes::Bytes;
use raftsman_protocol::{ApiKey, Reader, Records, RequestHeader, Str, Writer};

#[test]
fn numbers_and_header_versions_are_kafkas() {
    for (code, key) in (0i16..).zip(ApiKey::ALL.iter().filter(|key| !key.is_extension())) {
        assert_eq!(key.code(), code, "the table has no gap");
        assert_eq!(ApiKey::from_code(code), Some(*key));
    }
    assert_eq!(ApiKey::from_code(-1), None);
    assert_eq!(ApiKey::from_code(1000), None);
    assert_eq!(ApiKey::Produce.request_header_version(8), 1);
    assert_eq!(ApiKey::Produce.request_header_version(9), 2);
    assert_eq!(ApiKey::Produce.response_header_version(9), 1);
    assert_eq!(ApiKey::ApiVersions.response_header_version(4), 0);
    assert_eq!(ApiKey::SaslHandshake.request_header_version(1), 1);
    assert_eq!(ApiKey::ControlledShutdown.request_header_version(0), 0);
}

fn round_trip(header: &RequestHeader) -> Vec<u8> {
    let mut w = Writer::new();
    header.encode(&mut w).unwrap();
    let bytes = w.into_bytes();
    let mut r = Reader::new(bytes.clone());
    assert_eq!(&RequestHeader::decode(&mut r).unwrap(), header);
    assert_eq!(r.remaining(), 0);
    bytes.to_vec()
}

#[test]
fn each_version_has_its_shape() {
    let header = |api_key, api_version| RequestHeader {
        api_key,
        api_version,
        correlation_id: 7,
        client_id: Some(Str::from("c")),
    };
    assert_eq!(round_trip(&header(18, 2)), [0, 18, 0, 2, 0, 0, 0, 7, 0, 1, b'c']);
    assert_eq!(round_trip(&header(18, 3))[8..], [0, 1, b'c', 0]);
    // An unknown API, and an unknown version of ApiVersions.
    assert_eq!(round_trip(&header(9999, 3))[8..], [0, 1, b'c']);
    assert_eq!(round_trip(&header(18, 99))[8..], [0, 1, b'c', 0]);
    // ControlledShutdown 0 is the only request without a client id.
    let bare = RequestHeader { api_key: 7, api_version: 0, correlation_id: 7, client_id: None };
    assert_eq!(round_trip(&bare).len(), 8);
}

#[test]
fn equality_ignores_the_cuts() {
    let whole = Records::from(Bytes::from_static(b"abcd"));
    let cut = Records::from(vec![Bytes::from_static(b"ab"), Bytes::new(), Bytes::from_static(b"cd")]);
    assert_eq!(whole, cut);
    assert_eq!(cut.chunks().len(), 2);
    assert_eq!(cut.into_contiguous(), Bytes::from_static(b"abcd"));
    assert!(Records::default().is_empty());
}

#[test]
fn looks_up_by_str_and_rejects_other_bytes() {
    let map = HashMap::from([(Str::from("orders"), 1)]);
    assert_eq!(map.get("orders"), Some(&1));
    assert!(Str::from_utf8(Bytes::from_static(&[0xff])).is_err());
    assert_eq!(Str::from("a").cmp(&Str::from("b")), "a".cmp("b"));
}

#[test]
fn big_bytes_go_out_by_reference_in_their_place() {
    let big = Bytes::from(vec![7u8; 5000]);
    let mut w = Writer::new();
    w.i16(1);
    w.bytes(&big, false).unwrap();
    w.nullable_records(Some(&Records::from(vec![big.clone(), Bytes::from_static(b"xy")])), true).unwrap();
    w.i8(2);
    let frame = w.finish();
    assert_eq!(frame.len(), 4 + 2 + 4 + 5000 + 2 + 5002 + 1);
    let chunks = Vec::from_iter(frame.clone().into_chunks());
    assert_eq!(chunks.len(), 5);
    assert_eq!(chunks[1].as_ptr(), big.as_ptr());
    let whole = frame.clone().into_contiguous();
    assert_eq!(whole[..4], i32::try_from(frame.len() - 4).unwrap().to_be_bytes());
    assert_eq!(whole.len(), frame.len());
    assert_eq!(whole[4 + 2 + 4 + 5000..][..2], [0x8b, 0x27]);
    assert_eq!(whole[whole.len() - 3..], *b"xy\x02");
}

#[test]
fn a_tagged_fields_size_goes_before_content_with_inserts() {
    let big = Bytes::from(vec![9u8; 2000]);
    let mut w = Writer::new();
    w.tagged_field(3, |w| {
        w.i8(1);
        w.bytes(&big, true)
    })
    .unwrap();
    let whole = w.into_bytes();
    // Tag 3, size 2003 = 0xd3 0x0f, then 1, compact length 2001 = 0xd1 0x0f.
    assert_eq!(whole[..6], [3, 0xd3, 0x0f, 1, 0xd1, 0x0f]);
    assert_eq!(whole[6..], big);
}

#[test]
fn a_string_over_32767_bytes_is_rejected() {
    let long = Str::from("a".repeat(0x8000));
    assert!(Writer::new().string(&long, true).is_err());
    assert!(Writer::new().string(&long, false).is_err());
}
