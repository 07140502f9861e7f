use std::process::Stdio;

use crate::conformance::execute;
use crate::ecosystem::{apache_kafka, java, start_cluster};

const TOPIC: &str = "scaling";
const TASKS: usize = 6;
/// A young generation so large that the JVM hardly collects it. Collections would count as pauses
/// of the clients.
const WITHOUT_COLLECTIONS: &str = "-Xmn5g";

/// Adds an instance to a Kafka Streams application with much state, on Raftsman and on Apache
/// Kafka.
///
/// # Errors
/// A cluster could not be started, or the instances never shared the tasks.
pub fn run() -> Result<(), String> {
    let kafka = apache_kafka()?;
    for (name, program) in [("Raftsman", None), ("Apache Kafka", Some(kafka.as_path()))] {
        println!("  {name}");
        let cluster = start_cluster(program, 1);
        cluster.tools().create_topic(TOPIC, TASKS, 1)?;
        execute(
            java("bench", "Scaling", WITHOUT_COLLECTIONS)?
                .args([&cluster.bootstrap_servers(), TOPIC])
                .stderr(Stdio::null()),
        )?;
    }
    Ok(())
}
