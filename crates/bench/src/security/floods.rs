//! The latency of a user who is logged in, and the time of a new login, while attackers flood the
//! node's listener.

use std::cell::Cell;
use std::net::SocketAddr;
use std::process::Command;
use std::rc::Rc;
use std::time::{Duration, Instant};

use raftsman_client::{ClientOptions, Connection};
use raftsman_testkit::{Identity, Password, Protection};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::runtime::Builder;
use tokio::task::LocalSet;
use tokio::time::sleep;

use super::{TOPIC, prepare_node};
use crate::connection::{block_on, connect, write};
use crate::growth::requests::{batch, produce};
use crate::processes::{allow_many_files, output};
use crate::report::{Result, figure, median, spread};

const ROUNDS: usize = 5;
/// The user writes a record every millisecond, this many times.
const REQUESTS: usize = 1_500;
const AUTHENTICATIONS: usize = 5;
/// A flood runs this long before the measurement begins.
const HEAD_START: Duration = Duration::from_millis(500);

#[derive(Clone, Copy)]
enum Flood {
    Silent,
    Handshakes,
    WrongPasswords,
}

/// The name of each, and how many attackers take part.
const FLOODS: [(Flood, &str, usize); 3] = [
    (Flood::Silent, "connections that send nothing", 1_000),
    (Flood::Handshakes, "clients that repeat TLS handshakes", 100),
    (Flood::WrongPasswords, "clients that repeat wrong passwords", 100),
];

#[derive(Clone, Copy)]
struct Latency {
    p99_micros: f64,
    authentication_millis: f64,
}

pub fn run() -> Result {
    allow_many_files()?;
    let mut cluster = prepare_node(None);
    let certificates = cluster.close(Protection::Scram);
    cluster.start_nodes();
    cluster.tools().create_topic(TOPIC, 1, 1);
    cluster.allow(Protection::USER, &["--operation", "Write", "--topic", TOPIC]);
    let (address, user) =
        (cluster.nodes[0].client_address, Protection::Scram.identity(Protection::USER, &certificates));
    for (flood, name, attackers) in FLOODS {
        let (mut calm, mut flooded, mut rates) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            calm.push(block_on(measure(address, &user))?);
            let (end, ended) = tokio::sync::oneshot::channel();
            let identity = flood.identity(&user);
            let flooding = std::thread::spawn(move || flood.run(address, &identity, attackers, ended));
            std::thread::sleep(HEAD_START);
            flooded.push(block_on(measure(address, &user))?);
            drop(end);
            rates.push(flooding.join().map_err(|_| "the flood has panicked")??);
        }
        println!("{attackers} {name}, {:.0} connections a second", median(rates));
        for (state, rounds) in [("without", &calm), ("with", &flooded)] {
            figure(
                &format!("p99 of a Produce {state}"),
                spread(rounds.iter().map(|it| it.p99_micros).collect(), "µs"),
                "",
            );
            figure(
                &format!("a new login {state}"),
                spread(rounds.iter().map(|it| it.authentication_millis).collect(), "ms"),
                "",
            );
        }
        let ratios = calm.iter().zip(&flooded).map(|(calm, flooded)| flooded.p99_micros / calm.p99_micros);
        figure("ratio of the p99", spread(ratios.collect(), "times"), "2");
    }
    Ok(())
}

async fn measure(address: SocketAddr, user: &Identity) -> Result<Latency> {
    let mut authentications = Vec::new();
    let mut authenticate = async || -> Result<Connection> {
        let began = Instant::now();
        let connection = connect(address, user).await?;
        authentications.push(began.elapsed().as_secs_f64() * 1e3);
        Ok(connection)
    };
    let mut connection = authenticate().await?;
    for _ in 1..AUTHENTICATIONS {
        connection = authenticate().await?;
    }
    let (request, mut micros) = (produce(TOPIC, 1, batch(1)), Vec::new());
    for _ in 0..REQUESTS {
        // The timer rounds this up to its next millisecond.
        sleep(Duration::from_micros(1)).await;
        let began = Instant::now();
        write(&connection, &request).await?;
        micros.push(began.elapsed().as_secs_f64() * 1e6);
    }
    micros.sort_by(f64::total_cmp);
    Ok(Latency { p99_micros: micros[REQUESTS * 99 / 100], authentication_millis: median(authentications) })
}

/// With the lowest niceness alone, a thread would keep its processor for milliseconds.
fn yield_to_all_threads() -> Result {
    let thread = std::fs::read_link("/proc/thread-self")?;
    output(Command::new("chrt").args(["--idle", "--pid", "0"]).arg(thread.file_name().unwrap_or_default())).map(drop)
}

impl Flood {
    fn identity(self, user: &Identity) -> Identity {
        let guess = |password: &Password| Password { secret: "a-guess".to_owned(), ..password.clone() };
        let password = user.password.as_ref().filter(|_| matches!(self, Flood::WrongPasswords)).map(guess);
        Identity { password, ..user.clone() }
    }

    /// Connects again and again until `ended`, and returns the connections a second.
    ///
    /// An attacker has a machine of its own. Here it gets only the CPU time that nothing else wants.
    fn run(
        self,
        address: SocketAddr,
        identity: &Identity,
        attackers: usize,
        ended: tokio::sync::oneshot::Receiver<()>,
    ) -> Result<f64, String> {
        yield_to_all_threads().map_err(|error| error.to_string())?;
        let runtime = Builder::new_current_thread().enable_all().build().map_err(|error| error.to_string())?;
        let (tasks, connections, began) = (LocalSet::new(), Rc::new(Cell::new(0.0)), Instant::now());
        let options = ClientOptions { security: identity.security(), ..ClientOptions::default() };
        for _ in 0..attackers {
            let (options, connections) = (options.clone(), Rc::clone(&connections));
            tasks.spawn_local(async move {
                loop {
                    connections.set(connections.get() + 1.0);
                    self.visit(address, &options).await;
                }
            });
        }
        // The only way it ends is that the sender is dropped.
        tasks.block_on(&runtime, ended).ok();
        Ok(connections.get() / began.elapsed().as_secs_f64())
    }

    /// One connection, to its end. Whether the node rejects it makes no difference to an attacker.
    async fn visit(self, address: SocketAddr, options: &ClientOptions) {
        if let Flood::Silent = self {
            if let Ok(mut stream) = TcpStream::connect(address).await {
                stream.read_u8().await.ok();
            }
        } else {
            Connection::open(&address.ip().to_string(), address.port(), options).await.ok();
        }
    }
}
