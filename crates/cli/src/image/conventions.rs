//! Debezium's variables, Bitnami's initial controllers and the REST listener of `confluent-local`. Images before 0.5.0
//! ignored them.

use super::data::CONVENTIONS_MARK;
use super::directories;
use super::settings::Settings;
use super::step::Step;
use super::text::{is_number, names, or};

const VARIABLES: [&str; 8] = [
    "NODE_ID",
    "BROKER_ID",
    "NODE_ROLE",
    "ADVERTISED_HOST_NAME",
    "ADVERTISED_PORT",
    "CREATE_TOPICS",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_REST_LISTENERS",
];
const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Precedes the choice of directories, because a directory's name can have the node's ID. Returns the initial
/// controllers of a dynamic quorum.
pub fn translate(settings: &mut Settings, is_file_mounted: bool, steps: &mut Vec<Step>) -> Option<String> {
    let given = settings.names(|name| VARIABLES.contains(&name)).join(" ");
    if given.is_empty() {
        return None;
    }
    // The variables could change the ID, the directory or the ports of a node that has run without them.
    let without_variables = directories::choose(&mut settings.clone(), is_file_mounted, &mut Vec::new());
    let mut initial_controllers = None;
    if without_variables.is_ok_and(|directories| directories.predate(CONVENTIONS_MARK)) {
        steps.push(Step::Warn(format!(
            "ignored, because this node's data is from before 0.5.0: {given} ('raftsman docs image settings' names the \
             settings to use instead)"
        )));
    } else {
        translate_debeziums(settings);
        initial_controllers = translate_initial_controllers(settings);
        translate_rest_listener(settings, steps);
    }
    settings.unset("KAFKA_INITIAL_CONTROLLERS");
    settings.unset("KAFKA_REST_LISTENERS");
    initial_controllers
}

/// Other programs use these names too, so values that Debezium's image would not take are left alone.
fn translate_debeziums(settings: &mut Settings) {
    let role = names(settings.raw("NODE_ROLE")).join(",");
    let default_id = if role.is_empty() { "" } else { "1" };
    let mut ids = names(or(or(settings.raw("NODE_ID"), settings.raw("BROKER_ID")), default_id));
    ids.retain(|id| is_number(id));
    if !settings.has("broker.id") && settings.raw("KAFKA_NODE_ID_COMMAND").is_empty() {
        settings.set_fallback("node.id", &ids.join("\n"));
    }
    if matches!(role.as_str(), "CONTROLLER" | "BROKER") && (settings.has(VOTERS) || settings.has(BOOTSTRAP_SERVERS)) {
        settings.set_fallback("process.roles", &role.to_ascii_lowercase());
    }
    for (key, variable) in [("advertised.host.name", "ADVERTISED_HOST_NAME"), ("advertised.port", "ADVERTISED_PORT")] {
        let value = settings.raw(variable).to_owned();
        settings.set_fallback(key, &value);
    }
    if !settings.has("advertised.listeners") && settings.get("listeners").contains("PLAINTEXT://0.0.0.0:") {
        settings.set_fallback("advertised.host.name", &settings.container().host_name());
    }
    let topics = or(settings.raw("KAFKA_CREATE_TOPICS"), settings.raw("CREATE_TOPICS")).to_owned();
    settings.export("KAFKA_CREATE_TOPICS", &topics);
}

fn translate_initial_controllers(settings: &mut Settings) -> Option<String> {
    let is_noise = |character: char| character.is_ascii_whitespace() || matches!(character, '"' | '\'');
    let controllers = settings.raw("KAFKA_INITIAL_CONTROLLERS").replace(is_noise, "");
    let has_voters = settings.has(VOTERS) || !settings.raw("KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND").is_empty();
    if controllers.is_empty() || has_voters {
        return None;
    }
    let addresses: Vec<&str> = controllers.split(',').map(|entry| address_of(entry).unwrap_or(entry)).collect();
    let configured = settings.get(BOOTSTRAP_SERVERS);
    // A controller with no other bootstrap server than itself would form a cluster of its own.
    if configured.is_empty() || (!configured.contains(',') && addresses.len() > 1) {
        settings.export("KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS", &addresses.join(","));
    }
    Some(controllers)
}

/// The `HOST:PORT` of `ID@HOST:PORT:DIRECTORY_ID`.
fn address_of(controller: &str) -> Option<&str> {
    let (_, rest) = controller.split_once('@').filter(|(id, _)| is_number(id))?;
    let host_length = if rest.starts_with('[') { rest.find(']')? + 1 } else { rest.find(':')? };
    let port_length = rest[host_length..].strip_prefix(':')?.bytes().take_while(u8::is_ascii_digit).count();
    (port_length > 0).then(|| &rest[..=host_length + port_length])
}

fn translate_rest_listener(settings: &mut Settings, steps: &mut Vec<Step>) {
    let first = settings.raw("KAFKA_REST_LISTENERS").split([',', '\n']).next().unwrap_or_default();
    let listener = names(first).concat().to_ascii_lowercase();
    let has_port = |address: &str| address.split(':').skip(1).any(|it| it.starts_with(|c: char| c.is_ascii_digit()));
    // The proxy must not open without a protection that other variables ask for.
    let is_restricted = !settings.names(restricts_rest_proxy).is_empty();
    if !is_restricted && listener.strip_prefix("http://").is_some_and(has_port) {
        settings.set_fallback("http.proxy.listener", &listener);
    } else if is_restricted || !listener.is_empty() {
        let message = "KAFKA_REST_LISTENERS is read only as http://HOST:PORT without access restrictions: configure \
                       KAFKA_HTTP_PROXY_LISTENER instead (see 'raftsman docs rest-proxy')";
        steps.push(Step::Warn(message.to_owned()));
    }
}

fn restricts_rest_proxy(variable: &str) -> bool {
    variable.strip_prefix("KAFKA_REST_").is_some_and(|name| {
        ["AUTHENTICATION_", "API_"].iter().any(|prefix| name.starts_with(prefix))
            || ["EXTENSION_CLASS", "INITIALIZOR"].iter().any(|part| name.contains(part))
    })
}
