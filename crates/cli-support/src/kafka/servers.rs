use crate::environment::variable;
use crate::failure::Failure;

pub const SERVERS_VARIABLE: &str = "KAFKA_BOOTSTRAP_SERVERS";

/// The addresses that a tool was given, or else those in the environment.
pub fn servers_or_variable(given: Option<&str>) -> Result<String, Failure> {
    match (given, variable(SERVERS_VARIABLE)) {
        (Some(given), _) => Ok(given.to_owned()),
        (None, Some(text)) => servers_in(SERVERS_VARIABLE, &text),
        (None, None) => Err(Failure::Usage(format!(
            "Missing required argument \"[bootstrap-server]\": name a broker, as --bootstrap-server localhost:9092 \
             does, or set {SERVERS_VARIABLE}"
        ))),
    }
}

/// Like [`servers`], with an error that names the source of the text.
pub fn servers_in(source: &str, text: &str) -> Result<String, Failure> {
    servers(text).map_err(|why| Failure::Usage(format!("{source}: {why}")))
}

/// Parses the addresses of a cluster leniently, because users paste them from elsewhere. An address may have `http://`
/// or a listener name as a prefix, and a trailing slash. Commas, semicolons or spaces separate the addresses.
///
/// # Errors
/// An address has no port, or there is no address.
pub fn servers(text: &str) -> Result<String, String> {
    let is_separator = |c: char| matches!(c, ',' | ';') || c.is_whitespace();
    let all = text.split(is_separator).filter(|server| !server.is_empty()).map(without_scheme);
    let all = all.map(with_port).collect::<Result<Vec<&str>, String>>()?;
    if all.is_empty() { Err("expected host:port, for example localhost:9092".to_owned()) } else { Ok(all.join(",")) }
}

fn without_scheme(server: &str) -> &str {
    server.split_once("://").map_or(server, |(_, address)| address).trim_end_matches('/')
}

fn with_port(server: &str) -> Result<&str, String> {
    match server.rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && port.parse::<u16>().is_ok() => Ok(server),
        Some(_) => Err(format!("{server:?} is not host:port, as localhost:9092 is")),
        None => Err(format!("{server:?} has no port; most brokers listen at {server}:9092")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_as_people_copy_them() {
        for (text, read) in [
            ("a:1", "a:1"),
            ("a:1, b:2", "a:1,b:2"),
            ("a:1;b:2,", "a:1,b:2"),
            ("http://a:1/", "a:1"),
            ("PLAINTEXT://[::1]:1 b:2", "[::1]:1,b:2"),
        ] {
            assert_eq!(servers(text).unwrap(), read, "{text}");
        }
        for (text, words) in [("", "localhost:9092"), ("kafka", "kafka:9092"), ("a:", "host:port"), (":1", "host:port")]
        {
            let error = servers(text).unwrap_err();
            assert!(error.contains(words), "{text}: {error}");
        }
    }
}
