use raftsman_testkit::power::Drive;

#[test]
fn a_cut_keeps_flushed_writes_and_the_chosen_cached_blocks() {
    let mut drive = Drive::new(3 * 4096);
    drive.write(4094, b"aaaa").unwrap();
    drive.flush();
    drive.write(4095, b"bb").unwrap();
    let mut survivors = [false, true].into_iter();
    drive.cut(|| survivors.next().unwrap());
    drive.write(4097, b"c").unwrap();
    drive.flush();
    assert_eq!(drive.read(4093, 6), b"\0abbc\0");
    drive.power_on();
    assert_eq!(drive.read(4093, 6), b"\0aaba\0");
}

#[test]
fn a_failed_write_changes_nothing() {
    let mut drive = Drive::new(4096);
    drive.fail_writes_containing(Some(b"bad"));
    drive.write(4092, b"good").unwrap();
    assert!(drive.write(4092, b"xbad").is_err());
    assert!(drive.write(4092, b"too long").is_err());
    assert_eq!(drive.read(4092, 100), b"good");
}
