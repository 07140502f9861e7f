//! Tries a package: an ordinary user unpacks it in an empty directory, starts a node, writes a record
//! and reads it.

use std::path::Path;
use std::process::{Command, Output};

/// Starts a node, writes a record and reads it. `$server`, `$health`, `$producer` and `$consumer`
/// are the commands of the package.
const ROUND_TRIP: &str = r#"
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
$server --override listeners=PLAINTEXT://127.0.0.1:$port,CONTROLLER://127.0.0.1:0 \
    --override advertised.listeners=PLAINTEXT://127.0.0.1:$port --override controller.quorum.voters= \
    --override log.dirs="$PWD/data" >node.log 2>&1 &
node=$!
trap 'kill $node 2>/dev/null' EXIT
tries=0
until $health --bootstrap-server 127.0.0.1:$port >/dev/null 2>&1; do
    tries=$((tries + 1))
    if [ $tries -gt 300 ] || ! kill -0 $node 2>/dev/null; then cat node.log >&2; exit 1; fi
    sleep 0.1
done
echo hello | $producer --bootstrap-server 127.0.0.1:$port --topic greetings
$consumer --bootstrap-server 127.0.0.1:$port --topic greetings --from-beginning --max-messages 1 | grep -x hello
"#;

/// Runs a trial, and says what was done and how long it took.
///
/// # Errors
/// A command failed. The error includes its output.
pub(super) fn run(package: &str, path: &Path) -> Result<String, String> {
    let path = path.canonicalize().map_err(|error| format!("{}: {error}", path.display()))?;
    let directory = tempfile::tempdir().map_err(|error| format!("a temporary folder: {error}"))?;
    let prepare = match package {
        "archive" => {
            "tar xzf \"$package\" && cd raftsman-*/\n\
             server='bin/kafka-server-start.sh config/server.properties'; health='bin/raftsman health'\n\
             producer=bin/kafka-console-producer.sh; consumer=bin/kafka-console-consumer.sh"
        }
        "deb" => {
            "dpkg-deb -x \"$package\" . && PATH=$PWD/usr/bin:$PATH\n\
             server='raftsman server etc/raftsman/server.properties'; health='raftsman health'\n\
             producer=kafka-console-producer.sh; consumer=kafka-console-consumer.sh"
        }
        "wheel" => {
            "$python -m venv python && python/bin/pip install --quiet --no-index \"$package\" && PATH=$PWD/python/bin:$PATH\n\
             server='raftsman server'; health='raftsman health'\n\
             producer='raftsman kafka-console-producer'; consumer='raftsman kafka-console-consumer'"
        }
        _ => return image(&path, directory.path()),
    };
    let began = std::time::Instant::now();
    check(package, &as_ordinary_user(&path, directory.path(), &format!("set -e\n{prepare}\n{ROUND_TRIP}"))?)?;
    Ok(format!("installed, started, and a record written and read: {:.1} s", began.elapsed().as_secs_f64()))
}

/// Runs a script as the current user, or as `nobody` if the current user is root.
fn as_ordinary_user(package: &Path, directory: &Path, script: &str) -> Result<Output, String> {
    const NOBODY: u32 = 65_534;
    let failed = |error: std::io::Error| error.to_string();
    let copy = directory.join(package.file_name().unwrap_or_default());
    std::fs::copy(package, &copy).map_err(failed)?;
    let mut shell = Command::new("sh");
    if rustix::process::geteuid().is_root() {
        std::os::unix::fs::chown(directory, Some(NOBODY), Some(NOBODY)).map_err(failed)?;
        let id = NOBODY.to_string();
        shell = Command::new("setpriv");
        shell.args(["--reuid", &id, "--regid", &id, "--clear-groups", "sh"]);
    }
    shell.args(["-c", script]).current_dir(directory).env("HOME", directory).env("package", copy);
    // That user's `python3` may be Debian's, which is too old for the wheel.
    shell.env("python", format!("python{}", include_str!("../../../.python-version").trim()));
    // The user's own settings must not affect the node.
    for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("KAFKA_")) {
        shell.env_remove(name);
    }
    shell.output().map_err(failed)
}

/// Starts a container as Testcontainers does: the command waits for a script, which sets the
/// address and calls the image's own start script.
fn image(path: &Path, directory: &Path) -> Result<String, String> {
    let has_daemon = Command::new("docker").arg("info").output().is_ok_and(|output| output.status.success());
    if !has_daemon {
        return Err("the image cannot be tried, because no docker daemon answers; --no-trial only makes it".to_owned());
    }
    let script = r#"set -e
docker load --quiet --input "$package" >/dev/null
id=$(docker run --detach --publish 127.0.0.1::9092 --env KAFKA_CFG_NUM_PARTITIONS=3 raftsman:latest \
    sh -c 'while [ ! -f /tmp/testcontainers_start.sh ]; do sleep 0.1; done; /tmp/testcontainers_start.sh')
trap 'docker rm --force --volumes $id >/dev/null' EXIT
port=$(docker port $id 9092/tcp | head -1 | sed 's/.*://')
printf '#!/bin/bash\nexport KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:%s,BROKER://localhost:9093\n%s\n%s\n%s\n/etc/kafka/docker/run\n' $port \
    'export KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094' \
    'export KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT' \
    'export KAFKA_INTER_BROKER_LISTENER_NAME=BROKER' > start.sh
chmod +x start.sh
docker cp start.sh $id:/tmp/testcontainers_start.sh
tries=0
until docker logs $id 2>&1 | grep -q 'Transitioning from RECOVERY to RUNNING'; do
    tries=$((tries + 1))
    if [ $tries -gt 300 ]; then docker logs $id >&2; exit 1; fi
    sleep 0.1
done
docker exec $id kafka-topics.sh --bootstrap-server localhost:9093 --create --topic orders
docker exec $id sh -c 'echo hello | kafka-console-producer --bootstrap-server localhost:9093 --topic orders'
docker exec $id kafka-console-consumer --bootstrap-server localhost:9093 --topic orders --from-beginning --max-messages 1 | grep -x hello
"#;
    let began = std::time::Instant::now();
    let output = Command::new("sh").args(["-c", script]).current_dir(directory).env("package", path).output();
    check("image", &output.map_err(|error| error.to_string())?)?;
    Ok(format!("started as Testcontainers does, and a record written and read: {:.1} s", began.elapsed().as_secs_f64()))
}

fn check(package: &str, output: &Output) -> Result<(), String> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    if output.status.success() {
        Ok(())
    } else {
        Err(format!("the {package} cannot be used: {}\n{stderr}", output.status))
    }
}
