//! Only long tests compile earlier releases, so CI checks here that Cargo accepts their adapted manifests.

use raftsman_testkit::{Need, RELEASES, cargo, execute, extract_release, require};

#[test]
#[ignore = "needs the Git history"]
fn cargo_resolves_the_dependencies_of_the_latest_release() {
    require(&[Need::History]);
    let source = tempfile::tempdir().unwrap();
    let packages = extract_release(RELEASES[RELEASES.len() - 1], source.path()).unwrap();
    let mut tree = cargo();
    tree.args(["tree", "--quiet", "--depth=0"]).args(packages);
    assert_eq!(execute(tree.current_dir(source.path())), Ok(()));
}
