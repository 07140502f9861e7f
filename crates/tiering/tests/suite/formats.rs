use raftsman_tiering::{Bucket, BucketError, Manifest, StoredLog};

use crate::leader::{ListLeader, at_once, prefix};

fn one_piece() -> ListLeader {
    let leader = ListLeader::default();
    leader.state.lock().end = 1;
    leader.run(&mut leader.copier(1));
    leader
}

#[test]
fn every_flipped_bit_and_every_cut_is_noticed() {
    let leader = one_piece();
    let read = || {
        let stored = at_once(StoredLog::open(&leader.bucket, prefix(), &leader.remote()))?;
        at_once(stored.verify(None, async |_| ()))?;
        at_once(stored.read(&stored.pieces()[0])).map(|content| content.batches.len())
    };
    for (key, object) in leader.bucket.objects() {
        let flipped = (0..8 * object.len()).map(|bit| {
            let mut bytes = object.to_vec();
            bytes[bit / 8] ^= 1 << (bit % 8);
            bytes
        });
        for corrupt in flipped.chain((0..object.len()).map(|length| object[..length].to_vec())) {
            at_once(leader.bucket.put(&key, vec![corrupt.clone().into()])).unwrap();
            assert!(
                matches!(read(), Err(BucketError::Corrupt { key: named, .. }) if named == key),
                "{key}: {corrupt:?}"
            );
        }
        at_once(leader.bucket.put(&key, vec![object])).unwrap();
    }
    assert_eq!(read(), Ok(73));
}

/// Buckets have these bytes, so every later version has to read them.
#[test]
fn the_objects_keep_their_names_and_bytes() {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let objects = one_piece().bucket.objects().into_iter().filter(|(key, _)| !key.ends_with(".log"));
    let objects: Vec<String> = objects.map(|(key, bytes)| format!("{key} {}", hex(&bytes))).collect();
    let expected = [
        "00000000000000000000-1-1.meta 52534931f5aa29e70a09104918012d5db5602b",
        "00000000000000000001-1-2.manifest \
         52534d311690c7470a1e0a1830303030303030303030303030303030303030302d312d311801204912002802",
    ];
    assert_eq!(objects, expected.map(|object| format!("cluster/AAAAAAAAAAAAAAAAAAAAAA/0/{object}")));
}

#[test]
fn a_manifest_of_release_e4909e7_is_read() {
    let stored = b"RSM1\x68\xe8\x20\xcd\x0a\x1e\x0a\x1800000000000000000000-1-1\x18\x01\x20\x49\x12\x00";
    assert_eq!(Manifest::decode(stored).unwrap().encode(), &stored[..]);
}
