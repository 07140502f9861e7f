//! `raftsman clients`: who is connected, how much they write and read, and why their requests fail.

use std::io::{IsTerminal, Write, stdout};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::dialog::{Format, printable, table_lines};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::block_on;
use raftsman_cli_support::output::say;
use raftsman_client::Client;
use raftsman_client::applications::{ClientFilter, ConnectedClients, Finding};
use raftsman_metadata::{Operation, Resource};
use raftsman_types::{listed, size, span};
use serde_json::{Value, json};

use crate::denial::explained;
use crate::groups::finding_lines;

const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const COLUMNS: [&str; 9] =
    ["CLIENT", "USER", "HOST", "LIBRARY", "CONNECTIONS", "WRITES", "READS", "TOPICS", "LAST-ERROR"];
const NARROW_COLUMNS: [&str; 5] = ["CLIENT", "HOST", "WRITES", "READS", "LAST-ERROR"];

#[derive(Debug, Args)]
#[command(
    after_help = "Rates cover the last 5 to 10 s. A client that has failed or moved records stays listed for 15 minutes after it has
disconnected. Exits with 1 if a broker's clients are unknown.

Examples:
  raftsman clients
  raftsman clients --topic orders --watch
  raftsman clients --group billing --json"
)]
pub struct Arguments {
    /// Only the writers and readers of this topic, with their rates and errors there.
    #[arg(short, long)]
    topic: Option<String>,
    /// Only the clients of this user.
    #[arg(short, long)]
    user: Option<String>,
    /// Only the clients that have joined this group or committed its offsets.
    #[arg(short, long)]
    group: Option<String>,
    /// Only the clients at this IP address.
    #[arg(long, value_name = "ADDRESS")]
    host: Option<std::net::IpAddr>,
    /// Refresh every 2 s until interrupted, in place on a terminal.
    #[arg(short, long)]
    watch: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten, next_help_heading = "Connection")]
    cluster: ClusterArguments,
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let target = arguments.cluster.resolve()?;
    block_on(async {
        let client = target.admin_for(!arguments.watch).await?;
        let mut clients = arguments.ask(&client).await?;
        if arguments.watch {
            loop {
                writeln!(stdout(), "{}", arguments.frame(&clients).join("\n")).map_err(Failure::output)?;
                tokio::time::sleep(REFRESH_INTERVAL).await;
                clients = arguments
                    .ask(&client)
                    .await
                    .unwrap_or_else(|failure| ConnectedClients::unknown(failure.to_string()));
            }
        }
        arguments.lines(&clients, &COLUMNS, usize::MAX).iter().for_each(|line| say!("{line}"));
        match &clients.problems[..] {
            [] => Ok(ExitCode::SUCCESS),
            problems => Err(Failure::Message(Vec::from_iter(problems.iter().map(|it| printable(it))).join("\n"))),
        }
    })
}

impl Arguments {
    async fn ask(&self, client: &Client) -> Result<ConnectedClients, Failure> {
        let needs = |resource| [(Operation::Describe, resource)];
        let clients = client.describe_clients().await.map_err(Failure::from);
        let mut clients = explained(client, &needs(Resource::Cluster), clients).await?;
        let host = self.host.map(|address| address.to_canonical().to_string());
        let (topic, user, group) = (self.topic.as_deref(), self.user.as_deref(), self.group.as_deref());
        clients.filter(ClientFilter { topic, user, group, host: host.as_deref() });
        // A client can fail to write to a topic that does not exist.
        if let Some(topic) = topic.filter(|_| clients.count() == 0 && !self.watch) {
            explained(client, &needs(Resource::Topic(topic)), crate::topics::lookup::find_topic(client, topic).await)
                .await?;
        }
        if let Some(group) = group.filter(|_| clients.count() == 0 && !self.watch) {
            explained(client, &needs(Resource::Group(group)), super::groups::existing(client, group).await).await?;
        }
        Ok(clients)
    }

    fn lines(&self, clients: &ConnectedClients, columns: &[&'static str], max_rows: usize) -> Vec<String> {
        let (rows, findings) = (clients.to_json(max_rows), clients.findings());
        if self.format.json {
            let findings = Vec::from_iter(findings.iter().map(Finding::to_json));
            return vec![Format::json_line(
                &json!({ "clients": rows, "findings": findings, "problems": clients.problems }),
            )];
        }
        let mut lines = match rows.is_empty() {
            true if clients.problems.is_empty() => vec!["No clients were found.".to_owned()],
            true => Vec::new(),
            false => table_lines(columns, &Vec::from_iter(rows.iter().map(row))),
        };
        lines.extend((clients.count() > rows.len()).then(|| format!("{} more clients", clients.count() - rows.len())));
        lines.extend(findings.iter().flat_map(finding_lines));
        lines
    }

    /// One refresh of `--watch`. On a terminal, it clears the screen, and has as much of the table as fits.
    fn frame(&self, clients: &ConnectedClients) -> Vec<String> {
        let warnings = clients.problems.iter().map(|it| format!("WARN {}", printable(it)));
        if self.format.json {
            return self.lines(clients, &COLUMNS, usize::MAX);
        } else if !stdout().is_terminal() {
            return self
                .lines(clients, &COLUMNS, usize::MAX)
                .into_iter()
                .chain(warnings)
                .chain([String::new()])
                .collect();
        }
        let window = rustix::termios::tcgetwinsize(stdout()).ok().filter(|it| it.ws_row > 0 && it.ws_col > 0);
        let (height, width) = window.map_or((24, 80), |it| (usize::from(it.ws_row), usize::from(it.ws_col)));
        let mut notes = Vec::from_iter(warnings.map(|line| format!("\n{line}")));
        notes.extend(clients.findings().iter().flat_map(finding_lines));
        notes = notes
            .iter()
            .flat_map(|text| text.split('\n'))
            .flat_map(|line| wrapped(line, width))
            .take(height / 2)
            .collect();
        let rows = height.saturating_sub(notes.len() + 3).max(1);
        let mut table = self.lines(clients, &COLUMNS, rows);
        if table.first().is_some_and(|header| header.len() > width) {
            table = self.lines(clients, &NARROW_COLUMNS, rows);
        }
        let table =
            table.iter().take_while(|line| !line.is_empty()).map(|line| String::from_iter(line.chars().take(width)));
        let mut lines = Vec::from_iter(table.chain(notes));
        lines.iter_mut().take(1).for_each(|first| first.insert_str(0, "\x1b[H\x1b[2J"));
        lines
    }
}

fn wrapped(line: &str, width: usize) -> Vec<String> {
    let characters = Vec::from_iter(line.chars());
    if characters.is_empty() { vec![String::new()] } else { characters.chunks(width).map(String::from_iter).collect() }
}

fn row(client: &Value) -> Value {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let topics = client["topics"].as_array().map_or(&[][..], Vec::as_slice);
    let rate = |access: &str| {
        let rate = client[format!("{access}_bytes_per_second")].as_u64().unwrap_or_default();
        (rate > 0 || topics.iter().any(|it| it["access"] == access)).then(|| format!("{}/s", size(rate)))
    };
    let mut names = Vec::new();
    for name in topics.iter().map(|it| text(&it["topic"])) {
        names.extend(Some(name).filter(|name| !names.contains(name)));
    }
    let last_error = client["errors"].get(0).map(|it| {
        let count = if it["count"] == 1 { String::new() } else { format!(" {} times,", it["count"]) };
        format!("{},{count} {} ago", text(&it["error"]), span(it["age_ms"].as_i64().unwrap_or_default()))
    });
    json!({
        "client": client["client_id"],
        "user": client["user"],
        "host": client["host"],
        "library": format!("{} {}", text(&client["library"]), text(&client["version"])).trim(),
        "connections": client["connections"],
        "writes": rate("write"),
        "reads": rate("read"),
        "topics": listed(names, 2),
        "last_error": last_error,
    })
}
