//! The chart's start script, which combines a pod's settings with the edits of the ConfigMap.

use raftsman_testkit::{Need, require};

use super::rig::run;

#[test]
#[ignore = "needs Helm"]
fn edits_of_the_config_map_reach_a_pod_but_upgrades_do_not() {
    require(&[Need::Helm]);
    let directory = tempfile::tempdir().unwrap();
    let shell = |line: &str| run(&format!("cd {}; {line}", directory.path().display()));
    let upgrade = |values: &str| {
        shell(&format!("helm template kafka \"$CHART\" -s templates/configmap.yaml --set {values} >map"));
        for key in ["server.properties", "revisions"] {
            shell(&format!("sed -n '/^  {key}/,/^  [a-z]/s/^    //p' map >raftsman/{key}"));
        }
        shell("sed -n 's/^  original.properties: //p' map | base64 -d >raftsman/original.properties");
    };
    let restart = || shell("bash -e start.sh; grep '^x' raftsman-server.properties | xargs");
    shell("mkdir raftsman raftsman-pod; sed 's,/etc/,,g; s,/tmp/,,; /^exec/d' \"$CHART/files/start.sh\" >start.sh");
    upgrade("config.xa=1,config.xb=1,config.xc=1");
    shell("sed 1d raftsman/server.properties >raftsman-pod/server.properties");
    shell("cp raftsman/revisions raftsman-pod/revision");
    let edit = || shell(r"sed -i 's/^xa=.*/xa=2/; s/^xb=.*/\nxd=2/' raftsman/server.properties");
    edit();
    assert_eq!(restart(), "xa=2 xd=2 xc=1\n");
    upgrade("config.xa=1,config.xb=1,config.xc=1");
    assert_eq!(restart(), "xa=1 xb=1 xc=1\n", "the edits are reverted");
    edit();
    let edited = restart();
    shell("! (trap '' XFSZ; ulimit -f 0; bash -e start.sh)"); // a failed write must not damage the merged file

    upgrade("config.xa=bad,config.xb=bad,config.xe=bad");
    assert_eq!(restart(), edited);
    shell("rm raftsman-server.properties");
    assert_eq!(restart(), "xc=1 xa=1 xb=1\n", "the pod is recreated from its old template");
    edit();
    assert_eq!(restart(), "xc=1 xa=2 xd=2\n");
    shell("echo xe=bad >raftsman/server.properties");
    assert_eq!(restart(), "xe=bad\n", "a replaced file applies as it is");

    // After an upgrade from 0.3.0, the ConfigMap has older settings than a current pod.
    upgrade("config.xa=old");
    shell("cp raftsman/revisions raftsman-pod/revision; sed -i 1d raftsman/server.properties");
    assert_eq!(restart(), "xb=1 xc=1 xa=1\n", "deleting the comment changes nothing");
}
