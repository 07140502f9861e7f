use std::fs::File;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use raftsman_testkit::{free_ports, wait_until};
use rustix::process::{Pid, Signal, kill_process};

use crate::compat::clients::{java, succeed};

const WAIT_TIMEOUT: Duration = Duration::from_secs(180);
const PROPERTIES: &str = "kafka.properties";
const OUTPUT: &str = "kafka.log";
const PID: &str = "kafka.pid";

/// A single node of Apache Kafka on a loopback address.
pub struct RealKafka {
    pub bootstrap_servers: String,
    /// The value of `log.dirs`.
    pub data: PathBuf,
    directory: PathBuf,
    child: Child,
}

/// The id of its cluster.
pub const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";

impl RealKafka {
    /// Formats a directory below `directory` and starts the broker on it.
    pub fn start(directory: &Path) -> RealKafka {
        RealKafka::start_with(directory, "")
    }

    /// Like [`RealKafka::start`], with further settings.
    pub fn start_with(directory: &Path, settings: &str) -> RealKafka {
        let data = directory.join("kafka-data");
        let [client, controller] = addresses();
        let properties = directory.join(PROPERTIES);
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://{client},CONTROLLER://{controller}\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@{controller}\nlog.dirs={}\n\
             offsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\n\
             transaction.state.log.replication.factor=1\ntransaction.state.log.num.partitions=1\n\
             transaction.state.log.min.isr=1\nshare.coordinator.state.topic.replication.factor=1\n\
             share.coordinator.state.topic.num.partitions=1\nshare.coordinator.state.topic.min.isr=1\n\
             group.initial.rebalance.delay.ms=0\n{settings}",
            data.display()
        );
        std::fs::write(&properties, text).expect("a file can be written");
        let mut format = java("kafka.tools.StorageTool");
        format.args(["format", "-t", CLUSTER_ID, "-c"]).arg(&properties);
        succeed(format);
        let child = launch(directory);
        let mut kafka = RealKafka { bootstrap_servers: client, data, directory: directory.to_owned(), child };
        kafka.wait_until_listening();
        kafka
    }

    /// Sends SIGKILL and waits until the broker has ended.
    pub fn kill(&mut self) {
        let pid = std::fs::read_to_string(self.directory.join(PID)).expect("Kafka's process id was noted");
        let pid = pid.trim().parse().ok().and_then(Pid::from_raw).expect("it is a process id");
        kill_process(pid, Signal::KILL).expect("a process of our own can be killed");
        self.child.wait().expect("a child can be waited for");
    }

    /// Starts the broker again with the same data.
    pub fn start_again(&mut self) {
        self.child = launch(&self.directory);
        self.wait_until_listening();
    }

    fn wait_until_listening(&mut self) {
        wait_until("Kafka to listen", WAIT_TIMEOUT, || {
            assert!(matches!(self.child.try_wait(), Ok(None)), "Kafka ended: {}", self.output());
            std::net::TcpStream::connect(&self.bootstrap_servers).is_ok()
        });
    }

    /// Stops the broker cleanly and returns its log directory.
    pub fn stop(mut self) -> PathBuf {
        self.terminate();
        wait_until("Kafka to stop", WAIT_TIMEOUT, || self.child.try_wait().expect("a child can be asked").is_some());
        self.data.clone()
    }

    fn terminate(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).expect("a child can be signalled");
    }

    fn output(&self) -> String {
        std::fs::read_to_string(self.directory.join(OUTPUT)).unwrap_or_default()
    }
}

impl Drop for RealKafka {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.terminate();
            // `timeout` kills the broker if it does not end by itself.
            let _ = self.child.wait();
        }
    }
}

/// Starts a broker whose directory has been formatted.
fn launch(directory: &Path) -> Child {
    let file = File::options().create(true).append(true).open(directory.join(OUTPUT)).expect("a file can be made");
    let kafka = java("kafka.Kafka");
    // `timeout` ends the broker if the test is killed before it can. The shell writes the broker's
    // own process id to a file, because killing `timeout` would leave the broker running.
    let mut command = Command::new("timeout");
    command.args(["--kill-after", "60", "900", "sh", "-c", "echo $$ >\"$0\"; exec \"$@\""]).arg(directory.join(PID));
    command.arg(kafka.get_program()).args(kafka.get_args()).arg(directory.join(PROPERTIES)).stdin(Stdio::null());
    command.stdout(file.try_clone().expect("a file can be shared")).stderr(file);
    command.spawn().expect("java can be started")
}

/// Two free addresses. Their loopback host is used only by this process, so no other process takes
/// the ports before Kafka.
fn addresses() -> [String; 2] {
    let [_, _, a, b] = std::process::id().to_be_bytes();
    free_ports(Ipv4Addr::new(127, a.max(1), b, 77)).map(|address| address.to_string())
}
