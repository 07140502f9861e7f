use std::process::Command;

use raftsman_testkit::installed_clients;

/// A command that runs a script of `python/` in the Python environment with the pinned clients.
pub fn python(script: &str) -> Command {
    raftsman_testkit::python(&format!("compat/python/{script}"))
}

/// Runs a command and returns its output.
///
/// # Panics
/// The command fails.
pub fn succeed(mut command: Command) -> String {
    let output = command.output().expect("the program can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{command:?} failed: {printed}{errors}");
    printed
}

/// A command that runs a class of Kafka's tools.
pub fn java(class: &str) -> Command {
    java_of(&kafkas_jars(), class)
}

/// The class path of Kafka's classes.
pub fn kafkas_jars() -> String {
    format!("{}/*", installed_clients().join("kafka-tools").display())
}

/// A command that runs a Java class from this class path.
pub fn java_of(classpath: &str, class: &str) -> Command {
    let mut command = Command::new("java");
    // These options make short runs faster.
    command.args(["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]);
    command.args(["-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote"]);
    // Without these options, the JVM prints warnings about Kafka's libraries.
    command.args(["--enable-native-access=ALL-UNNAMED", "--sun-misc-unsafe-memory-access=allow"]);
    // The encodings make the output independent of the locale.
    command.args(["-Dstdout.encoding=UTF-8", "-Dstderr.encoding=UTF-8"]);
    command.args(["-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]);
    command.args(["-cp", classpath, class]);
    command
}
