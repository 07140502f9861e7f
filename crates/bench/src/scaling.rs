//! Adds an instance to a Kafka Streams application with much state.

use std::process::Stdio;

use raftsman_testkit::{ClusterOptions, java};

use crate::processes::{numbers, output, raftsman_and_kafka, start_cluster};
use crate::report::{Result, figure};

const TOPIC: &str = "scaling";
const TASKS: usize = 6;
/// A young generation so large that the JVM rarely collects garbage. Collections would count as
/// pauses of the clients.
const WITHOUT_COLLECTIONS: &str = "-Xmn5g";

pub fn run() -> Result {
    for (name, program) in raftsman_and_kafka()? {
        println!("{name}");
        let cluster = start_cluster(ClusterOptions::for_java_clients(1, program.as_deref()));
        cluster.tools().create_topic(TOPIC, TASKS, 1);
        let mut application = java("bench", "Scaling", WITHOUT_COLLECTIONS)?;
        application.args([&cluster.bootstrap_servers(), TOPIC]).stderr(Stdio::null());
        let [shared, restored, pause] = numbers(&output(&mut application)?)?;
        figure("until both instances have half of the tasks", format!("{shared} ms"), "");
        figure("records of state read while their tasks stood still", format!("{restored}"), "");
        figure("longest time that a record waited", format!("{pause} ms"), "");
    }
    Ok(())
}
