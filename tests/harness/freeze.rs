//! How a power cut recognizes a stopped thread.

use raftsman_testkit::power::thread_state;

#[test]
fn the_state_is_found_after_any_name() {
    assert_eq!(thread_state("12 (a) R b) T 1 12"), Some('T'));
    assert_eq!(thread_state("12 (raftsman) D 1 12"), Some('D'));
}
