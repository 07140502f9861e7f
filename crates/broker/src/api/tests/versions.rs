use std::collections::BTreeSet;

use raftsman_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::messages::metadata::MetadataRequest;
use raftsman_protocol::{Message, Reader, Str};
use raftsman_types::ErrorCode;

use super::TestBroker;
use crate::api::registry::APIS;

fn request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: Str::from("apache-kafka-java"),
        client_software_version: Str::from("4.3.1"),
        ..Default::default()
    }
}

#[tokio::test]
async fn api_versions_matches_the_registry() {
    let broker = TestBroker::of_cluster();
    for version in 0..=5 {
        let response = broker.ask(&request(), version).await.unwrap();
        assert_eq!(response.error_code, 0);
        let keys: Vec<i16> = response.api_keys.iter().map(|api| api.api_key).collect();
        // The features for consumer, share and streams groups are not finalized, so their APIs are not listed.
        let is_finalized = |key: &i16| ![68, 69, 76, 77, 78, 79, 88, 89, 90, 91, 92, 93].contains(key);
        let expected: BTreeSet<i16> =
            APIS.iter().filter(|api| !api.key.is_extension()).map(|api| api.key.code()).filter(is_finalized).collect();
        assert_eq!(keys, expected.into_iter().collect::<Vec<i16>>(), "sorted, each once");
        for api in &response.api_keys {
            let served = APIS.iter().find(|a| a.key.code() == api.api_key).unwrap();
            let versions = (served.min_version, served.max_version);
            assert_eq!((api.min_version, api.max_version), versions, "{}", served.key);
        }
    }
}

/// The highest versions that a broker of Kafka 4.4 offers, by API key.
const KAFKA_4_4: &[(i16, i16)] = &[
    (0, 13),
    (1, 18),
    (2, 11),
    (3, 13),
    (8, 10),
    (9, 10),
    (10, 6),
    (11, 9),
    (12, 4),
    (13, 5),
    (14, 5),
    (15, 6),
    (16, 5),
    (17, 1),
    (18, 5),
    (19, 7),
    (20, 6),
    (21, 2),
    (22, 5),
    (23, 4),
    (24, 5),
    (25, 4),
    (26, 5),
    (27, 2),
    (28, 6),
    (29, 3),
    (30, 3),
    (31, 3),
    (32, 4),
    (33, 2),
    (34, 2),
    (35, 5),
    (36, 2),
    (37, 3),
    (38, 3),
    (39, 2),
    (40, 2),
    (41, 3),
    (42, 3),
    (43, 2),
    (44, 1),
    (45, 1),
    (46, 0),
    (47, 0),
    (48, 1),
    (49, 1),
    (50, 0),
    (51, 0),
    (55, 2),
    (57, 2),
    (60, 2),
    (61, 0),
    (64, 0),
    (65, 0),
    (66, 2),
    (68, 1),
    (69, 1),
    (71, 0),
    (72, 0),
    (74, 1),
    (75, 0),
    (76, 1),
    (77, 1),
    (78, 2),
    (79, 2),
    (80, 1),
    (81, 0),
    (83, 0),
    (84, 0),
    (85, 1),
    (86, 0),
    (87, 1),
    (88, 1),
    (89, 1),
    (90, 1),
    (91, 0),
    (92, 0),
    (93, 0),
    (94, 0),
];

/// Clients infer the broker's Kafka release from the highest API versions, and then use that release's features.
#[test]
fn the_highest_versions_are_those_of_one_release() {
    for api in APIS.iter().filter(|api| !api.key.is_extension()) {
        let kafkas = KAFKA_4_4.iter().find(|(key, _)| *key == api.key.code());
        assert_eq!(kafkas.map(|(_, highest)| *highest), Some(api.max_version), "{}", api.key);
    }
    for (key, _) in KAFKA_4_4 {
        assert!(APIS.iter().any(|api| api.key.code() == *key), "API {key} is not served");
    }
}

#[tokio::test]
async fn features_that_start_at_0_are_for_clients_that_know_of_it() {
    let broker = TestBroker::of_cluster();
    let three = broker.ask(&request(), 3).await.unwrap();
    assert!(three.supported_features.iter().all(|feature| feature.min_version > 0));
    let four = broker.ask(&request(), 4).await.unwrap();
    assert!(four.supported_features.iter().any(|feature| feature.min_version == 0));
    assert_eq!(four.finalized_features_epoch, 40);
    assert_eq!(&*four.finalized_features[0].name, "metadata.version");
    assert_eq!(four.finalized_features[0].max_version_level, 30);
}

#[tokio::test]
async fn an_unknown_version_of_api_versions_gets_a_response_in_version_0() {
    let broker = TestBroker::of_cluster();
    // An ApiVersions request of the unknown version 99, with a version 2 header and an arbitrary body.
    let frame =
        [&18i16.to_be_bytes()[..], &99i16.to_be_bytes(), &5i32.to_be_bytes(), &[0xff, 0xff, 0, 1, 2, 3]].concat();
    let response = broker.send(frame).await.unwrap();
    assert_eq!(response[4..8], 5i32.to_be_bytes());
    let body = ApiVersionsResponse::decode(&mut Reader::new(response[8..].to_vec().into()), 0).unwrap();
    assert_eq!(body.error_code, ErrorCode::UnsupportedVersion.code());
    let own: Vec<(i16, i16, i16)> = body.api_keys.iter().map(|a| (a.api_key, a.min_version, a.max_version)).collect();
    assert_eq!(own, [(18, 0, 5)]);
}

#[tokio::test]
async fn a_nameless_client_and_one_of_another_cluster_are_told_so() {
    let broker = TestBroker::of_cluster();
    for bad in ["", "-x", "x y", "x.", "naïve"] {
        let request = ApiVersionsRequest { client_software_name: Str::copy_from(bad), ..request() };
        let response = broker.ask(&request, 3).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::InvalidRequest.code(), "{bad:?}");
    }
    let elsewhere = [
        ApiVersionsRequest { cluster_id: Some(Str::from("other")), ..request() },
        ApiVersionsRequest { cluster_id: Some(Str::from("test-cluster")), node_id: 2, ..request() },
    ];
    for request in elsewhere {
        let response = broker.ask(&request, 5).await.unwrap();
        assert_eq!(response.error_code, ErrorCode::RebootstrapRequired.code());
    }
    let here = ApiVersionsRequest { cluster_id: Some(Str::from("test-cluster")), node_id: 1, ..request() };
    assert_eq!(broker.ask(&here, 5).await.unwrap().error_code, 0);
}

#[tokio::test]
async fn what_is_not_served_ends_the_connection_with_a_line_that_says_why() {
    let broker = TestBroker::of_cluster();
    let header = |key: i16, version: i16| {
        [&key.to_be_bytes()[..], &version.to_be_bytes(), &5i32.to_be_bytes(), &[0xff, 0xff]].concat()
    };
    for (key, version, why) in [
        (0, 14, "Produce version 14 is not served"),
        (3, 14, "Metadata version 14 is not served"),
        (3, -1, "Metadata version -1 is not served"),
        (7, 1, "ControlledShutdown is not served"),
        (9999, 0, "no API has the key 9999"),
        (-5, 0, "no API has the key -5"),
    ] {
        // The zero byte is the empty list of tagged fields that newer headers have.
        let close = broker.send([header(key, version), vec![0]].concat()).await.unwrap_err();
        assert!(close.reason.contains(why), "{close}");
    }
    let garbage = broker.send([&header(3, 9)[..], &[0, 0xff, 0xff, 0xff, 0xff, 0x0f]].concat()).await.unwrap_err();
    assert!(garbage.reason.contains("malformed Metadata request of version 9"), "{garbage}");
    // Trailing bytes after a request body are ignored.
    let all = MetadataRequest { topics: None, ..Default::default() };
    assert!(broker.ask(&all, 1).await.is_ok());
    let trailing = [&header(3, 1)[..], &[0xff; 4], &[1, 2, 3]].concat();
    assert!(broker.send(trailing).await.is_ok());
}
