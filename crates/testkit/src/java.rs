//! Compiles and runs the Java programs below `tests/`, and Apache Kafka.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;

use crate::{Need, repository, target};

/// A prefix for a command line. It kills the command when the thread that started it ends.
pub const ENDS_WITH_PARENT: [&str; 3] = ["setpriv", "--pdeathsig", "KILL"];

/// The release of Apache Kafka that Raftsman is compared with.
pub const NEWEST_KAFKA: &str = "4.4.0";

/// Packages of the JDK that Spark and Flink use by reflection.
const OPEN_PACKAGES: [&str; 8] = [
    "java.lang",
    "java.lang.invoke",
    "java.net",
    "java.nio",
    "java.util",
    "java.util.concurrent",
    "sun.nio.ch",
    "sun.util.calendar",
];

/// A command that runs a class of a directory below `tests`, which is compiled first. It has the
/// dependencies of the directory's `pom.xml`, or else those of Kafka Streams. The JVM is set up to
/// start quickly; its `options`, separated by spaces, can change that.
///
/// # Errors
/// A dependency cannot be fetched, or the class does not compile.
pub fn java(directory: &str, class: &str, options: &str) -> Result<Command, String> {
    java_with_kafka_release(directory, class, options, None)
}

/// Like [`java`], with another value for the property `kafka.release` of the `pom.xml`.
///
/// # Errors
/// A dependency cannot be fetched, or the class does not compile.
pub fn java_with_kafka_release(
    directory: &str,
    class: &str,
    options: &str,
    release: Option<&str>,
) -> Result<Command, String> {
    let _turn = take_turn()?;
    let has_pom = sources(directory).join("pom.xml").exists();
    let jars = jars(if has_pom { directory } else { "ecosystem/streams" }, release)?;
    let classes = target().join("java/classes").join(with_release(directory, release));
    fs::create_dir_all(&classes).map_err(text)?;
    let mut compile = Command::new("javac");
    compile.args(["-J-XX:TieredStopAtLevel=1", "-d"]).arg(&classes).arg("-cp").arg(jars.join("*"));
    let mut files = Vec::new();
    for entry in fs::read_dir(sources(directory)).map_err(text)? {
        let path = entry.map_err(text)?.path();
        if path.extension().is_some_and(|extension| extension == "java") {
            files.push(path);
        }
    }
    if !files.is_empty() {
        execute(compile.args(files))?;
    }
    let mut command = Command::new("env");
    // Spark listens on the address of the machine's name otherwise.
    command.arg("SPARK_LOCAL_IP=127.0.0.1").args(ENDS_WITH_PARENT);
    command.args(["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]).args(options.split(' '));
    command.args(OPEN_PACKAGES.map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
    command.arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=info");
    command.arg(format!("-Dlog4j2.configurationFile={}", sources("ecosystem/log4j2.properties").display()));
    command.arg("-cp").arg(format!("{}:{}/*", classes.display(), jars.display())).arg(class);
    Ok(command)
}

/// The [program](crate::ClusterOptions::program) with which a cluster runs Apache Kafka.
///
/// # Errors
/// Kafka cannot be installed.
pub fn apache_kafka() -> Result<PathBuf, String> {
    apache_kafka_release(NEWEST_KAFKA)
}

/// The same for any release that Maven has, from 3.3 on.
///
/// # Errors
/// Kafka cannot be installed.
pub fn apache_kafka_release(release: &str) -> Result<PathBuf, String> {
    let _turn = take_turn()?;
    let program = jars("ecosystem/kafka", Some(release))?.join("kafka-node.sh");
    let script = sources("ecosystem/kafka-node.sh");
    if fs::read_link(&program).is_ok_and(|linked| linked != script) {
        fs::remove_file(&program).map_err(text)?;
    }
    if !program.exists() {
        symlink(script, &program).map_err(text)?;
    }
    Ok(program)
}

/// Installs a JDK, and keeps other processes from fetching and compiling until the file is dropped.
fn take_turn() -> Result<File, String> {
    Need::Jdk.provide()?;
    fs::create_dir_all(target().join("java")).map_err(text)?;
    let lock = File::create(target().join("java/lock")).map_err(text)?;
    lock.lock().map_err(text)?;
    Ok(lock)
}

fn sources(path: &str) -> PathBuf {
    repository().join("tests").join(path)
}

fn with_release(directory: &str, release: Option<&str>) -> String {
    release.map_or_else(|| directory.to_owned(), |release| format!("{directory}-{release}"))
}

/// The directory with the dependencies that a directory's `pom.xml` names. `release` is the value of its
/// property `kafka.release`, if it has that.
fn jars(directory: &str, release: Option<&str>) -> Result<PathBuf, String> {
    let pom = sources(directory).join("pom.xml");
    let directory = with_release(directory, release);
    let jars = target().join("java/jars").join(&directory);
    let fetched = jars.join("pom.xml");
    let wanted = fs::read(&pom).map_err(text)?;
    if fs::read(&fetched).is_ok_and(|of| of == wanted) {
        return Ok(jars);
    }
    println!("fetching what {directory} needs");
    if jars.exists() {
        fs::remove_dir_all(&jars).map_err(text)?;
    }
    let mut maven = Command::new("mvn");
    maven.args(["--quiet", "--batch-mode", "-f"]).arg(&pom);
    maven.arg("org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies");
    maven.arg("-DincludeScope=runtime").arg(format!("-DoutputDirectory={}", jars.display()));
    maven.args(release.map(|release| format!("-Dkafka.release={release}")));
    execute(&mut maven)?;
    fs::write(fetched, wanted).map_err(text)?;
    Ok(jars)
}

/// Runs a command with this process's output.
///
/// # Errors
/// It cannot be started, or fails.
pub fn execute(command: &mut Command) -> Result<(), String> {
    let status = command.status().map_err(|error| format!("{command:?}: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("{command:?} ended with {status}")) }
}

fn text(error: std::io::Error) -> String {
    error.to_string()
}
