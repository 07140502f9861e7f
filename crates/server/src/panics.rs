//! Aborts the process on a panic, unless the panic is [contained](raftsman_net::panics). Otherwise only the
//! panicking thread or tokio task would die, and the node would continue with partially updated state.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::PanicHookInfo;

use raftsman_net::panics::{containing, count_contained};
use tracing::Level;

use crate::logging;

/// Installs a hook that logs each panic, and aborts the process unless the panic is contained.
pub fn end_process_at_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let contained = containing();
        logging::always(Level::ERROR, &describe(panic, contained));
        if contained.is_none() {
            std::process::abort();
        }
        count_contained();
    }));
}

/// Begins with Rust's standard panic wording, which operators and tests search logs for.
fn describe(panic: &PanicHookInfo<'_>, contained: Option<&str>) -> String {
    let thread = std::thread::current(); // tidy: a simulation has its own panic hook
    let backtrace = Backtrace::capture();
    format!(
        "thread '{}' panicked at {}: {}; this is a bug in Raftsman, and {}{}",
        thread.name().unwrap_or("unnamed"),
        panic.location().map(ToString::to_string).unwrap_or_default(),
        panic.payload_as_str().unwrap_or("no message"),
        contained.map_or("the process ends".to_owned(), |what| format!("it ends only {what}")),
        if backtrace.status() == BacktraceStatus::Captured { format!("\n{backtrace}") } else { String::new() },
    )
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;
    use std::time::Duration;

    use axum::Router;
    use axum::routing::get;
    use raftsman_net::listener::{Acceptor, HttpLimits, ListeningSocket, serve_http};
    use raftsman_net::panics::contained;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    const CHILD: &str = "RAFTSMAN_PANICKING_CHILD";

    async fn broken() -> String {
        panic!("in a\nhandler")
    }

    #[tokio::test]
    #[ignore = "run by a_panic_ends_a_request_that_reads_and_otherwise_the_process"]
    async fn panicking_child() {
        if std::env::var_os(CHILD).is_none() {
            return;
        }
        end_process_at_panics();
        let listener = ListeningSocket::bind("127.0.0.1", 0).unwrap();
        let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let long = Duration::from_secs(60);
        let limits =
            HttpLimits { connections: 1, request_bytes: 1 << 14, request_timeout: long, connection_timeout: long };
        let acceptor = Acceptor::new("TEST".into(), listener).unwrap();
        raftsman_env::task::spawn(serve_http(acceptor, Router::new().route("/", get(broken)), limits));
        stream.write_all(b"GET / HTTP/1.1\r\nHost: n\r\nConnection: close\r\n\r\n").await.unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).await.unwrap();
        eprintln!("counted {}: {}", contained(), response.lines().next().unwrap());
        let _failed = raftsman_env::task::spawn(async { panic!("in a task") }).await;
        eprintln!("survived");
    }

    #[test]
    fn a_panic_ends_a_request_that_reads_and_otherwise_the_process() {
        let directory = tempfile::tempdir().unwrap();
        let mut child = Command::new(std::env::current_exe().unwrap());
        child.args(["--ignored", "--nocapture", "panicking_child"]).current_dir(&directory);
        let ended = child.env(CHILD, "1").env("RUST_BACKTRACE", "0").output().unwrap();
        let said = String::from_utf8(ended.stderr).unwrap();
        let [request, counted, task] = said.lines().collect::<Vec<_>>()[..] else { panic!("{said}") };
        assert!(request.contains("panicked at") && request.ends_with("it ends only an HTTP request"), "{said}");
        assert_eq!(counted, "counted 1: HTTP/1.1 500 Internal Server Error");
        assert!(task.contains("in a task") && task.ends_with("the process ends"), "{said}");
        assert_eq!(ended.status.signal(), Some(rustix::process::Signal::ABORT.as_raw()));
    }
}
