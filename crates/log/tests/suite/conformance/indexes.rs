//! Indexes are only caches: lookups must return the same results even if the index files are corrupt or missing.

use raftsman_types::Offset;

use super::rig::{NOW, Rig, small_segments};

fn filled() -> Rig {
    let mut rig = Rig::new(small_segments());
    rig.append_batches(40, 3);
    rig.log.close(NOW).expect("closed");
    rig
}

/// The results of all lookups a reader can make.
fn lookup_results(rig: &Rig) -> Vec<(Offset, Offset)> {
    let log = &rig.log;
    let mut responses = Vec::new();
    for from in 0..log.log_end_offset() {
        let data = log.read(from, 1, Offset::MAX, true).expect("readable");
        let first = raftsman_records::RecordBatch::parse(data.chunks[0].clone()).expect("a batch");
        assert!(first.base_offset() <= from && from <= first.last_offset());
        responses.push((first.base_offset(), data.next_offset));
        let timestamp = NOW.0 + from;
        let found = log.offset_for_timestamp(timestamp).expect("readable");
        responses.push(found.map_or((-1, -1), |(offset, timestamp, _)| (offset, timestamp)));
    }
    responses.push(log.max_timestamp().expect("readable").expect("a record"));
    responses
}

#[test]
fn lookups_find_every_offset_and_timestamp() {
    let rig = filled();
    assert!(rig.log.segment_count() > 5);
    for (i, (base, next)) in lookup_results(&rig).into_iter().step_by(2).take(120).enumerate() {
        let expected = i as i64 / 3 * 3;
        assert_eq!((base, next), (expected, expected + 3));
    }
}

#[test]
#[ignore = "slow"]
fn corrupt_indexes_are_detected_and_rebuilt() {
    let good = filled();
    let expected = lookup_results(&good);
    let names: Vec<String> = ["index", "timeindex"].iter().flat_map(|suffix| good.file_names(suffix)).collect();
    assert!(names.len() > 10);
    type Corruption = fn(Vec<u8>) -> Option<Vec<u8>>;
    let corruptions: Vec<(&str, Corruption)> = vec![
        ("missing", |_| None),
        ("empty", |_| Some(Vec::new())),
        ("cut in an entry", |mut bytes| {
            bytes.truncate(bytes.len().saturating_sub(3));
            Some(bytes)
        }),
        ("grown by half an entry", |mut bytes| {
            bytes.extend_from_slice(&[0; 5]);
            Some(bytes)
        }),
        ("grown by zeros", |mut bytes| {
            bytes.extend_from_slice(&[0; 24]);
            Some(bytes)
        }),
        ("garbage", |bytes| Some(vec![0xa5; bytes.len()])),
    ];
    for name in &names {
        for (what, corruption) in &corruptions {
            // Skip the empty time index: a time index truncated at an entry boundary is indistinguishable from a valid
            // index.
            if *what == "empty" && name.ends_with(".timeindex") {
                continue;
            }
            let mut rig = filled();
            match corruption(rig.content(name)) {
                Some(content) => rig.replace(name, &content),
                None => {
                    let path = std::path::Path::new(super::rig::DIRECTORY).join(name);
                    raftsman_log::fs::FileSystem::remove_file(&rig.fs, &path).expect("removed");
                }
            }
            rig.open_again(true, rig.log.recovery_point());
            assert!(lookup_results(&rig) == expected, "{name} {what}");
            // The rebuilt indexes were saved, so the next restart rebuilds nothing.
            let rebuilt = rig.restart();
            assert_eq!(rebuilt.rebuilt_indexes, 0, "{name} {what}");
            assert!(lookup_results(&rig) == expected, "{name} {what}, later");
        }
    }
}

#[test]
fn the_index_of_another_segment_is_ignored() {
    let mut rig = filled();
    let expected = lookup_results(&rig);
    for suffix in [".index", ".timeindex"] {
        let names = rig.file_names(suffix);
        let (first, last) = (rig.content(&names[0]), rig.content(&names[names.len() - 2]));
        rig.replace(&names[0], &last);
        rig.replace(&names[names.len() - 2], &first);
    }
    rig.open_again(true, rig.log.recovery_point());
    assert!(lookup_results(&rig) == expected);
}

#[test]
fn orphaned_indexes_and_temporary_files_are_removed() {
    let mut rig = filled();
    let strays = ["00000000000000009999.index", "00000000000000009999.timeindex", "partition.metadata.tmp"];
    let kafkas = ["00000000000000000000.log.deleted", "00000000000000000000.log.cleaned"];
    for stray in strays.iter().chain(&kafkas) {
        rig.replace(stray, b"stray");
    }
    rig.restart();
    let left = rig.file_names("");
    assert!(!left.iter().any(|name| strays.contains(&name.as_str()) || kafkas.contains(&name.as_str())), "{left:?}");
}
