//! The tests that take a scenario run it in both environments, so that the simulated one cannot drift from the real one.

use std::collections::HashSet;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use raftsman_env::net::{BoundSocket, TcpListener, TcpStream};
use raftsman_env::process::PerProcess;
use raftsman_env::sync::{Condvar, Mutex, mpsc};
use raftsman_env::task::{JoinSet, spawn, spawn_blocking};
use raftsman_env::time::{sleep, timeout};
use raftsman_env::{runtime, thread};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::oneshot;

use crate::{Process, assert_replays, network, run, uptime};

const MS: Duration = Duration::from_millis(1);
const SERVER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

fn in_both(scenario: impl AsyncFn() + Send + Copy + 'static) {
    runtime::run(scenario()).unwrap();
    for seed in 0..20 {
        run(seed, move || async move { scenario().await });
    }
}

fn listen(address: SocketAddr) -> (TcpListener, SocketAddr) {
    let socket = BoundSocket::new(address, std::net::TcpListener::bind).unwrap();
    let address = socket.local_addr().unwrap();
    (socket.attach().unwrap(), address)
}

/// Returns the server's process, the client's end and the server's end.
async fn connection() -> (Process, TcpStream, TcpStream) {
    let server = Process::new(SERVER);
    let (listener, address) = server.spawn(async { listen((SERVER, 1).into()) }).await.unwrap();
    (server, TcpStream::connect(&[address]).await.unwrap(), listener.accept().await.unwrap().0)
}

#[test]
fn tasks_end_when_they_are_aborted_or_their_set_is_dropped() {
    in_both(async || {
        let task = spawn(std::future::pending::<()>());
        task.abort();
        assert!(!task.await.unwrap_err().is_panic());
        let (mut set, (sender, dropped)) = (JoinSet::new(), oneshot::channel::<()>());
        set.spawn(async { 7 });
        set.spawn(async move { (std::future::pending().await, sender).0 });
        assert_eq!(set.join_next().await.unwrap().unwrap(), 7);
        assert!(set.try_join_next().is_none() && timeout(MS, set.join_next()).await.is_err());
        drop(set);
        dropped.await.unwrap_err();
    });
}

#[test]
fn threads_wait_for_locks_conditions_channels_and_scopes() {
    in_both(async || {
        let counting = || {
            let (count, changed, (sender, receiver)) = (Mutex::new(0), Condvar::new(), mpsc::sync_channel(1));
            thread::scope(|scope| {
                for _ in 0..3 {
                    let (count, changed, sender) = (&count, &changed, sender.clone());
                    let add = move || {
                        let mut count = count.lock();
                        let before = *count;
                        thread::sleep(MS);
                        *count = before + 1;
                        changed.notify_one();
                        drop(count);
                        sender.send(before).unwrap();
                    };
                    thread::Builder::new().spawn_scoped(scope, add).unwrap();
                }
                drop(sender);
                changed.wait_while(&mut count.lock(), |count| *count < 3);
                assert!(changed.wait_for(&mut count.lock(), MS).timed_out());
                receiver.iter().sum::<u32>()
            })
        };
        assert_eq!(spawn_blocking(counting).await.unwrap(), 3);
    });
}

#[test]
fn a_blocked_task_blocks_its_runtime_and_misses_no_wake_up() {
    in_both(async || {
        let (count, (sender, sent)) = (Arc::new(AtomicU32::new(0)), oneshot::channel());
        let counter = count.clone();
        spawn(async move { counter.fetch_add(1, Ordering::SeqCst) });
        thread::spawn(move || sender.send(()));
        let blocking = async {
            thread::sleep(20 * MS);
            assert_eq!(count.load(Ordering::SeqCst), 0);
        };
        tokio::join!(biased; sent, blocking).0.unwrap();
    });
}

#[test]
fn sockets_deliver_in_order_and_report_their_end() {
    in_both(async || {
        let (listener, address) = listen((Ipv4Addr::LOCALHOST, 0).into());
        let mut client = TcpStream::connect(&[address]).await.unwrap();
        let sent = Vec::from_iter((0..600_000_u32).map(|number| (number % 251) as u8));
        let (mut server, mut received) = (listener.accept().await.unwrap().0, Vec::new());
        let sending = async {
            client.write_all(&sent).await.unwrap();
            drop(client);
        };
        tokio::join!(server.read_to_end(&mut received), sending).0.unwrap();
        assert!(sent == received && server.has_peer_closed());
        drop(listener);
        assert_eq!(TcpStream::connect(&[address]).await.unwrap_err().kind(), ErrorKind::ConnectionRefused);
    });
}

#[test]
fn data_crosses_a_cut_late_although_its_socket_is_closed() {
    run(0, async || {
        let (_, mut client, mut server) = connection().await;
        network::cut(Process::current().host(), SERVER);
        client.write_all(b"x").await.unwrap();
        drop(client);
        sleep(2000 * MS).await;
        network::heal();
        assert_eq!(server.read_u8().await.unwrap(), b'x');
        assert_eq!(uptime().as_millis() / 100, 30, "after 0.2 + 0.4 + 0.8 + 1.6 s");
    });
}

#[test]
fn a_kill_closes_connections_but_a_power_cut_does_not() {
    run(0, async || {
        let (server, mut client, _its_end) = connection().await;
        server.kill();
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
        let (server, mut client, _its_end) = connection().await;
        server.lose_power();
        timeout(60_000 * MS, client.read_u8()).await.unwrap_err();
        client.write_all(b"x").await.unwrap();
        assert_eq!(client.read_u8().await.unwrap_err().kind(), ErrorKind::ConnectionReset);
    });
}

#[test]
fn processes_have_their_own_statics_and_stand_still_while_paused() {
    static STARTS: PerProcess<AtomicU32> = PerProcess::new(AtomicU32::default);
    run(0, async || {
        STARTS.fetch_add(1, Ordering::SeqCst);
        let process = Process::new(SERVER);
        process.set_paused(true);
        let mut starts = process.spawn(async { STARTS.fetch_add(1, Ordering::SeqCst) });
        timeout(1000 * MS, &mut starts).await.unwrap_err();
        process.set_paused(false);
        assert_eq!(starts.await.unwrap(), 0);
    });
}

#[test]
fn the_seed_determines_hash_orders_and_select() {
    assert_replays(0..3, async || {
        let first = *HashSet::<u32>::from_iter(0..1000).iter().next().unwrap();
        sleep(first * MS).await;
        for bit in 0..20 {
            tokio::select! {
                () = async {} => sleep((1 << bit) * MS).await,
                () = async {} => {}
            }
        }
    });
}
