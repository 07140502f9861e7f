//! SCRAM credentials and delegation tokens in the image.

use std::sync::Arc;

use raftsman_metadata::{DelegationToken, MetadataImage, MetadataRecord};
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

fn credential(mechanism: ScramMechanism, key: Option<u8>) -> MetadataRecord {
    let of = |key| ScramCredential {
        salt: vec![1],
        iterations: 4096,
        stored_key: vec![key],
        server_key: vec![key],
        generation: 0,
    };
    MetadataRecord::SetScramCredential { user: "ann".into(), mechanism, credential: key.map(of).map(Arc::new) }
}

fn token(number: u8, expires: i64) -> MetadataRecord {
    let (digest, requester, expires) = ([number; 32], "ann".into(), WallTime(expires));
    MetadataRecord::SetDelegationToken(Arc::new(DelegationToken { digest, requester, expires, ..Default::default() }))
}

#[test]
fn a_snapshot_has_what_is_left_of_users_and_tokens() {
    let records = [
        credential(ScramMechanism::Sha256, Some(200)),
        credential(ScramMechanism::Sha512, Some(201)),
        credential(ScramMechanism::Sha512, Some(202)),
        credential(ScramMechanism::Sha256, None),
        token(1, 10),
        token(2, 10),
        token(2, 20),
        MetadataRecord::RemoveDelegationToken { digest: [1; 32] },
        MetadataRecord::RemoveDelegationToken { digest: [3; 32] },
    ];
    assert!(records.iter().all(|record| MetadataImage::default().check_writable(record).is_err()));
    let image = MetadataImage::from_snapshot(9, records);
    assert_eq!(image.to_records().collect::<Vec<_>>(), [credential(ScramMechanism::Sha512, Some(202)), token(2, 20)]);
    assert_eq!(image.tokens.count_requested_by("ann"), 1);
    assert_eq!(MetadataImage::from_snapshot(9, image.to_records()), image);
    assert!(!format!("{image:?}").contains("202"), "{image:?}");
}
