use proptest::prelude::*;

use super::*;
use crate::atomic_file::read_small;
use crate::sim::MemoryFs;

const ALL: [StateFile; 4] =
    [StateFile::GENERATION, StateFile::IDENTITY, StateFile::METADATA_POSITION, StateFile::SCRUB];
/// Its CRC-32C is the algorithm's check value, 0xe3069283.
const CONTENT: &[u8] = b"123456789";

fn directory() -> &'static Path {
    Path::new("/logs")
}

fn disk_with(file: StateFile, content: &[u8]) -> MemoryFs {
    let fs = MemoryFs::new();
    fs.create_directories(directory()).unwrap();
    file.write(&fs, directory(), content).unwrap();
    fs
}

fn read(file: StateFile, fs: &MemoryFs) -> StoredState<Vec<u8>> {
    file.read(fs, directory(), |content| Some(content.to_vec())).unwrap()
}

fn bytes_of(file: StateFile, fs: &MemoryFs) -> Vec<u8> {
    read_small(fs, &file.path(directory())).unwrap().unwrap()
}

fn overwrite(fs: &MemoryFs, name: &str, bytes: &[u8]) {
    write_atomically(fs, &directory().join(name), bytes).unwrap();
}

#[test]
fn files_keep_their_released_layouts() {
    for (file, released) in [
        (StateFile::IDENTITY, &b"e3069283\n123456789"[..]),
        (StateFile::METADATA_POSITION, b"\xe3\x06\x92\x83123456789"),
        (StateFile::SCRUB, b"123456789 3808858755\n"),
    ] {
        let fs = disk_with(file, CONTENT);
        assert_eq!(bytes_of(file, &fs), released);
        assert_eq!(read(file, &fs), StoredState::Intact(CONTENT.to_vec()));
    }
}

#[test]
fn the_generation_survives_a_rollback_and_another_upgrade() {
    let file = StateFile::GENERATION;
    let fs = disk_with(file, CONTENT);
    // This is how release 0.3.0 reads and writes the file.
    assert_eq!(String::from_utf8_lossy(&bytes_of(file, &fs)).trim().parse(), Ok(123_456_789_u64));
    overwrite(&fs, file.name, b"124456789\n");
    assert_eq!(read(file, &fs), StoredState::Intact(b"124456789".to_vec()));
}

#[test]
fn the_copy_replaces_a_missing_corrupt_or_unreadable_file() {
    let file = StateFile::METADATA_POSITION;
    let fs = disk_with(file, CONTENT);
    fs.set_unreadable(&file.path(directory()), 0..1).unwrap();
    assert_eq!(read(file, &fs), StoredState::Intact(CONTENT.to_vec()));
    fs.remove_file(&file.path(directory())).unwrap();
    assert_eq!(read(file, &fs), StoredState::Intact(CONTENT.to_vec()));
    overwrite(&fs, file.name, b"corrupt");
    assert_eq!(read(file, &fs), StoredState::Intact(CONTENT.to_vec()));
    overwrite(&fs, file.copy.unwrap(), b"");
    assert_eq!(read(file, &fs), StoredState::Corrupt);
}

#[test]
fn invalid_content_is_corrupt_and_a_removed_file_is_missing() {
    for file in ALL {
        let fs = disk_with(file, CONTENT);
        assert_eq!(file.read(&fs, directory(), |_| None::<()>).unwrap(), StoredState::Corrupt);
        file.remove(&fs, directory()).unwrap();
        assert_eq!(read(file, &fs), StoredState::Missing);
        assert!(fs.list(directory()).unwrap().is_empty());
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Each step writes a number, and then removes or corrupts either the file or its copy.
    #[test]
    fn one_lost_file_of_two_loses_no_state(steps: Vec<(u64, bool, bool)>) {
        let file = StateFile::METADATA_POSITION;
        let fs = disk_with(file, CONTENT);
        for (number, hits_copy, is_removed) in steps {
            file.write(&fs, directory(), &number.to_be_bytes()).unwrap();
            let name = file.copy.filter(|_| hits_copy).unwrap_or(file.name);
            match is_removed {
                true => fs.remove_file(&directory().join(name)).unwrap(),
                false => overwrite(&fs, name, b"corrupt"),
            }
            prop_assert_eq!(read(file, &fs), StoredState::Intact(number.to_be_bytes().to_vec()));
        }
    }

    #[test]
    fn no_changed_byte_or_truncation_yields_other_content(number: u64, change in 1..=u8::MAX) {
        let content = number.to_string().into_bytes();
        for StateFile { layout, .. } in ALL {
            let intact = layout.add_checksum(&content);
            prop_assert_eq!(layout.verify(&intact), Some(&content[..]));
            for position in 0..intact.len() {
                prop_assert!(layout.verify(&intact[..position]).is_none_or(|found| found == content));
                for change in [1, change] {
                    let mut changed = intact.clone();
                    changed[position] ^= change;
                    prop_assert_eq!(layout.verify(&changed), None, "{:?}, byte {}", layout, position);
                }
            }
        }
    }
}
