use super::source::SourceFile;

const SOCKETS: &[&str] =
    &["TcpStream", "TcpListener", "TcpSocket", "UdpSocket", "socket2", ".connect_lazy()", "transport::Server"];

/// Finds sockets in shipped code outside of `net`. They would bypass its limits and its security.
pub fn check(files: &[SourceFile]) -> Vec<String> {
    let mut findings = Vec::new();
    let is_allowed = |path: &str| path.starts_with("crates/net/") || path.starts_with("crates/env/");
    for file in files.iter().filter(|f| f.path.starts_with("crates/") && !is_allowed(&f.path)) {
        for (number, line) in file.shipped_lines() {
            let code = line.split("//").next().unwrap_or_default();
            for name in SOCKETS.iter().filter(|name| code.contains(**name)) {
                findings.push(format!(
                    "{}:{number}: {name} is allowed only in crates/net: use its `listener` or `connect`",
                    file.path
                ));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(path: &str, text: &str) -> usize {
        check(&[SourceFile::new(path.into(), text)]).len()
    }

    #[test]
    fn a_socket_is_found_in_shipped_code_outside_of_net() {
        for text in [
            "use tokio::net::TcpStream;",
            "let bound = std::net::TcpListener::bind(address);",
            "use tokio::net::TcpSocket as Socket;",
            "use socket2::SockRef;",
        ] {
            assert_eq!(findings("crates/broker/src/a.rs", text), 1, "{text}");
            for free in ["crates/net/src", "crates/testkit/src", "crates/bench/src", "crates/cli/tests", "xtask/src"] {
                assert_eq!(findings(&format!("{free}/a.rs"), text), 0, "{text} in {free}");
            }
        }
        let not_shipped = "// No TcpStream.\n#[cfg(test)]\nmod tests {\n    use std::net::TcpStream;\n}\n";
        assert_eq!(findings("crates/broker/src/a.rs", not_shipped), 0);
    }
}
