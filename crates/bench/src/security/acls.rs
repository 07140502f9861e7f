//! The broker's CPU time for a Produce of one record, with one ACL and with 10,000.

use std::path::PathBuf;

use futures::future::try_join_all;
use raftsman_client::{Client, ClientOptions, Connection};
use raftsman_protocol::messages::create_acls::AclCreation;
use raftsman_protocol::messages::delete_acls::DeleteAclsFilter;
use raftsman_testkit::{Identity, ProcessCluster, Protection};

use super::{TOPIC, prepare_node};
use crate::connection::{block_on, connect, write};
use crate::growth::requests::{batch, produce};
use crate::meter::ThreadTimes;
use crate::processes::raftsman_and_kafka;
use crate::report::{Result, figure, spread};

const ACLS: usize = 10_000;
/// Kafka's controller takes fewer than 10,000 changes in one request.
const ACLS_PER_REQUEST: usize = 1_000;
const ROUNDS: usize = 15;
/// Fewer are enough for Kafka, whose requests take longer.
const KAFKAS_ROUNDS: usize = 3;
const REQUESTS: usize = 20_000;
/// With one request at a time, waking the broker would cost far more than the request.
const IN_FLIGHT: usize = 50;
/// Lets a JVM compile the code, and any broker finish its work on changed ACLs.
const WARM_UP: usize = 3_000;
/// Kafka's numbers.
const RESOURCE_TOPIC: i8 = 2;
const PATTERN_ANY: i8 = 1;
const LITERAL: i8 = 3;
const PREFIXED: i8 = 4;
const WRITE: i8 = 4;
const ALLOW: i8 = 3;

pub fn run() -> Result {
    for (name, program) in raftsman_and_kafka()? {
        println!("{name}: CPU for a Produce of one record");
        let (rounds, aim) = if program.is_none() { (ROUNDS, "3 %") } else { (KAFKAS_ROUNDS, "") };
        let (cluster, user) = start(program);
        let rounds = block_on(measure(&cluster, &user, rounds))?;
        figure("one ACL", spread(rounds.iter().map(|[few, _]| *few).collect(), "µs"), "");
        figure(&format!("{ACLS} ACLs"), spread(rounds.iter().map(|[_, many]| *many).collect(), "µs"), "");
        let added = rounds.iter().map(|[few, many]| (many / few - 1.0) * 100.0);
        figure("added", spread(added.collect(), "%"), aim);
    }
    Ok(())
}

/// Starts a node with a user who may write.
fn start(program: Option<PathBuf>) -> (ProcessCluster, Identity) {
    let mut cluster = prepare_node(program);
    let certificates = cluster.close(Protection::Plain);
    cluster.node(1).set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    cluster.node(1).set("super.users", "User:admin;User:node;User:ANONYMOUS");
    cluster.start_nodes();
    cluster.tools().create_topic(TOPIC, 1, 1);
    cluster.allow(Protection::USER, &["--operation", "Write", "--topic", TOPIC]);
    (cluster, Protection::Plain.identity(Protection::USER, &certificates))
}

/// For each round, the microseconds with one ACL and with all.
async fn measure(cluster: &ProcessCluster, user: &Identity, count: usize) -> Result<Vec<[f64; 2]>> {
    let administrator = cluster.access().connect(ClientOptions::default()).await?;
    let user = connect(cluster.nodes[0].client_address, user).await?;
    let mut rounds = Vec::new();
    for _ in 0..=count {
        let few = micros_per_request(cluster, &user).await?;
        add_others(&administrator).await?;
        rounds.push([few, micros_per_request(cluster, &user).await?]);
        delete_others(&administrator).await?;
    }
    Ok(rounds.split_off(1))
}

async fn micros_per_request(cluster: &ProcessCluster, user: &Connection) -> Result<f64> {
    let request = produce(TOPIC, 1, batch(1));
    let send = async |requests: usize| {
        for _ in 0..requests / IN_FLIGHT {
            try_join_all((0..IN_FLIGHT).map(|_| write(user, &request))).await?;
        }
        Result::<()>::Ok(())
    };
    send(WARM_UP).await?;
    let before = ThreadTimes::of_nodes(cluster)?;
    send(REQUESTS).await?;
    Ok(ThreadTimes::of_nodes(cluster)?.since(&before).as_secs_f64() * 1e6 / REQUESTS as f64)
}

/// A third each is for other topics, for prefixes of other topics, and for other users of this
/// topic. The host tells the requests' ACLs apart.
async fn add_others(administrator: &Client) -> Result {
    let acl = |number: usize| {
        let (name, resource_pattern_type, user) = match number % 3 {
            0 => (format!("{TOPIC}-{number}"), LITERAL, Protection::USER.to_owned()),
            1 => (format!("order-{number}-"), PREFIXED, Protection::USER.to_owned()),
            _ => (TOPIC.to_owned(), LITERAL, format!("user-{number}")),
        };
        AclCreation {
            resource_type: RESOURCE_TOPIC,
            resource_name: name.into(),
            resource_pattern_type,
            principal: format!("User:{user}").into(),
            host: host(number / ACLS_PER_REQUEST).into(),
            operation: WRITE,
            permission_type: ALLOW,
        }
    };
    for first in (0..ACLS).step_by(ACLS_PER_REQUEST) {
        administrator.create_acls((first..first + ACLS_PER_REQUEST).map(acl).collect()).await?;
    }
    Ok(())
}

async fn delete_others(administrator: &Client) -> Result {
    let mut deleted = 0;
    for request in 0..ACLS / ACLS_PER_REQUEST {
        let filter = DeleteAclsFilter {
            resource_type_filter: RESOURCE_TOPIC,
            resource_name_filter: None,
            pattern_type_filter: PATTERN_ANY,
            principal_filter: None,
            host_filter: Some(host(request).into()),
            operation: WRITE,
            permission_type: ALLOW,
        };
        deleted += administrator.delete_acls(vec![filter]).await?;
    }
    if deleted == ACLS { Ok(()) } else { Err(format!("{deleted} of {ACLS} ACLs were deleted").into()) }
}

fn host(request: usize) -> String {
    format!("127.0.1.{request}")
}
