//! The variables and mounted files of Bitnami's image.

use super::settings::Settings;
use super::step::{Rejection, Step};
use super::text::{as_value, fields, names, or, parent};

const CONFIG: &str = "/opt/bitnami/kafka/config";
const JAAS_FILE: &str = "kafka_jaas.conf";
/// The variables that become settings of listeners. Each also has a form with `_FILE`.
const SECRETS: [&str; 10] = [
    "KAFKA_CLIENT_USERS",
    "KAFKA_CLIENT_PASSWORDS",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_TLS_TYPE",
    "KAFKA_TLS_CLIENT_AUTH",
    "KAFKA_TLS_TRUSTSTORE_FILE",
];
/// The other variables that have a form with `_FILE`.
const OTHERS_IN_FILES: [&str; 5] = [
    "KAFKA_MOUNTED_CONF_DIR",
    "KAFKA_OPTS",
    "JAVA_TOOL_OPTIONS",
    "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
    "KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS",
];

fn mounted_directory<'a>(settings: &'a Settings) -> &'a str {
    or(settings.raw("KAFKA_MOUNTED_CONF_DIR"), "/bitnami/kafka/config")
}

/// The path of a mounted file.
fn find_file(settings: &Settings, name: &str) -> Option<String> {
    let paths = [CONFIG, mounted_directory(settings)].map(|directory| format!("{directory}/{name}"));
    paths.into_iter().find(|path| settings.container().exists(path))
}

pub fn read_files(settings: &mut Settings, steps: &mut Vec<Step>) -> Result<(), Rejection> {
    for name in SECRETS.into_iter().chain(OTHERS_IN_FILES) {
        let variable = format!("{name}_FILE");
        let path = settings.take(&variable);
        if !path.is_empty() {
            let content = settings.content(&variable, &path, steps)?;
            settings.export(name, &content);
        }
    }
    // Settings may name the copies that Bitnami's image makes of mounted files.
    let container = settings.container();
    for name in container.list(mounted_directory(settings)) {
        let path = format!("{}/{name}", mounted_directory(settings));
        let needs_link = container.exists(&path) && !container.exists(&format!("{CONFIG}/{name}"));
        if needs_link && container.link(&path, CONFIG).is_err() {
            steps.push(Step::Warn(format!("settings have to name {path} itself")));
        }
    }
    if let Some(path) = find_file(settings, JAAS_FILE) {
        let options = format!("{} -Djava.security.auth.login.config={path}", settings.raw("KAFKA_OPTS"));
        settings.export("KAFKA_OPTS", &options);
    }
    Ok(())
}

/// Finds a mounted `server.properties`, and unsets the variables that it replaces in Bitnami's image. Variables that
/// had no effect there must not open a listener here.
pub fn take_mounted_file(settings: &mut Settings, steps: &mut Vec<Step>) -> Option<String> {
    let path = find_file(settings, "server.properties")?;
    steps.push(Step::Warn(format!(
        "{path} has the settings, so KAFKA_ variables are ignored; --override KEY=VALUE is not"
    )));
    let still_applies = |name: &str| {
        matches!(name, "KAFKA_OPTS" | "KAFKA_INITIAL_CONTROLLERS")
            || name.starts_with("KAFKA_LOG4J_")
            || name.ends_with("_HEALTH_LISTENER")
    };
    for name in settings.names(|name| name.starts_with("KAFKA_") && !still_applies(name)) {
        settings.unset(&name);
    }
    Some(path)
}

pub fn check_extra_flags(settings: &Settings, is_migrated: bool, steps: &mut Vec<Step>) -> Result<(), Rejection> {
    if settings.raw("KAFKA_EXTRA_FLAGS").is_empty() {
        return Ok(());
    }
    let message = "KAFKA_EXTRA_FLAGS is not read: give its settings as KAFKA_CFG_ variables".to_owned();
    // The flags may have contained security settings of the Kafka node, so a migrated node must not ignore them.
    if is_migrated {
        return Err(Rejection(message));
    }
    steps.push(Step::Warn(message));
    Ok(())
}

pub fn run_commands(settings: &mut Settings) -> Result<(), Rejection> {
    for name in ["NODE_ID", "CONTROLLER_QUORUM_VOTERS", "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"] {
        let variable = format!("KAFKA_{name}_COMMAND");
        let command = settings.value(&variable);
        if command.is_empty() {
            continue;
        }
        let Ok(output) = settings.container().output(command, settings.environment()) else {
            return Err(Rejection(format!("{variable} has failed: set KAFKA_CFG_{name} instead")));
        };
        settings.export(&format!("KAFKA_CFG_{name}"), &as_value(&output));
        settings.unset(&variable);
    }
    Ok(())
}

/// Turns the variables for TLS and SASL into settings of the listeners that the node uses.
pub fn secure_listeners(settings: &mut Settings, is_migrated: bool, steps: &mut Vec<Step>) -> Result<(), Rejection> {
    let lists = ["LISTENERS", "ADVERTISED_LISTENERS", "CONTROLLER_LISTENER_NAMES"].map(|it| settings.variable(it));
    let used = names(&lists.join(","));
    let default_map = "SSL:SSL,SASL_SSL:SASL_SSL,SASL_PLAINTEXT:SASL_PLAINTEXT";
    let map = names(or(settings.variable("LISTENER_SECURITY_PROTOCOL_MAP"), default_map)).join(",");
    let mut has_tls = false;
    let mut has_sasl = false;
    for entry in fields(&map, ",") {
        let listener = entry.rsplit_once(':').map_or(entry, |(listener, _)| listener);
        if !used.iter().any(|used| used.split(':').next() == Some(listener)) {
            continue;
        }
        if matches!(listener, "SASL_SSL" | "SASL_PLAINTEXT") {
            escape_underscore(settings, listener);
        }
        has_tls |= entry.ends_with("SSL");
        if entry.contains(":SASL_") {
            has_sasl = true;
            define_users(settings, listener, is_migrated, steps)?;
        }
    }
    translate_client_auth(settings);
    if has_tls {
        translate_stores(settings, steps)?;
    }
    if !has_sasl && !settings.raw("KAFKA_CLIENT_PASSWORDS").is_empty() {
        let message = "KAFKA_CLIENT_PASSWORDS protects nothing here, because no listener of this node has SASL";
        steps.push(Step::Warn(message.to_owned()));
    }
    // The node would warn of them as unknown settings.
    for name in SECRETS.into_iter().chain(["KAFKA_BROKER_USER", "KAFKA_BROKER_PASSWORD"]) {
        settings.unset(name);
    }
    Ok(())
}

/// What follows `KAFKA_` in the variables of a listener.
fn prefix_of(listener: &str) -> String {
    format!("LISTENER_NAME_{}", listener.replace('_', "__").replace('-', "___"))
}

/// Bitnami's image knows the names `SASL_SSL` and `SASL_PLAINTEXT` with one underscore.
fn escape_underscore(settings: &mut Settings, listener: &str) {
    let unescaped = format!("KAFKA_CFG_LISTENER_NAME_{listener}_");
    for name in settings.names(|name| name.starts_with(&unescaped)) {
        let value = settings.take(&name);
        settings.export(&format!("KAFKA_CFG_{}_{}", prefix_of(listener), &name[unescaped.len()..]), &value);
    }
}

/// The node fails to start if these variables ask for certificates on a listener without TLS.
fn translate_client_auth(settings: &mut Settings) {
    let for_all = settings.raw("KAFKA_TLS_CLIENT_AUTH").to_owned();
    settings.set_default("SSL_CLIENT_AUTH", &for_all);
    for name in settings.names(|name| name.starts_with("KAFKA_TLS_")) {
        let listener = name["KAFKA_TLS_".len()..].strip_suffix("_CLIENT_AUTH").unwrap_or_default();
        if !listener.is_empty() {
            let value = settings.take(&name);
            settings.set_default(&format!("{}_SSL_CLIENT_AUTH", prefix_of(listener)), &value);
        }
    }
}

fn translate_stores(settings: &mut Settings, steps: &mut Vec<Step>) -> Result<(), Rejection> {
    let is_pem = settings.raw("KAFKA_TLS_TYPE") == "PEM";
    let ending = if is_pem { "pem" } else { "jks" };
    let named_truststore = settings.raw("KAFKA_TLS_TRUSTSTORE_FILE");
    let keystore = match find_file(settings, &format!("certs/kafka.keystore.{ending}")) {
        Some(path) => path,
        None if settings.raw("KAFKA_TLS_TYPE").is_empty() && named_truststore.is_empty() => return Ok(()),
        None => format!("{CONFIG}/certs/kafka.keystore.{ending}"),
    };
    // A missing truststore has to prevent startup. Without one, the system's CAs would be trusted.
    let default_truststore = find_file(settings, &format!("certs/kafka.truststore.{ending}"))
        .unwrap_or_else(|| format!("{}/kafka.truststore.{ending}", parent(&keystore)));
    let truststore = or(named_truststore, &default_truststore).to_owned();
    let password = settings.raw("KAFKA_CERTIFICATE_PASSWORD").to_owned();
    settings.set_default("SSL_CLIENT_AUTH", "required");
    settings.set_default("SSL_KEY_PASSWORD", &password);
    if is_pem {
        let chain = settings.content("KAFKA_TLS_TYPE", &keystore, steps)?;
        let key = settings.content("KAFKA_TLS_TYPE", &format!("{}/kafka.keystore.key", parent(&keystore)), steps)?;
        let trusted = settings.content("KAFKA_TLS_TYPE", &truststore, steps)?;
        settings.set_default("SSL_KEYSTORE_CERTIFICATE_CHAIN", &chain);
        settings.set_default("SSL_KEYSTORE_KEY", &key);
        settings.set_default("SSL_TRUSTSTORE_CERTIFICATES", or(&trusted, "empty"));
    } else {
        settings.set_default("SSL_KEYSTORE_LOCATION", &keystore);
        settings.set_default("SSL_KEYSTORE_PASSWORD", &password);
        settings.set_default("SSL_TRUSTSTORE_LOCATION", &truststore);
        settings.set_default("SSL_TRUSTSTORE_PASSWORD", &password);
    }
    Ok(())
}

/// Whether credentials are set in a place that the variables of [`define_users`] would override.
fn has_other_credentials(settings: &Settings) -> bool {
    let options = format!("{} {}", settings.raw("KAFKA_OPTS"), settings.raw("JAVA_TOOL_OPTIONS"));
    let sets_credentials = |line: &str| {
        let before_comment = line.split(['#', '!']).next().unwrap_or_default();
        before_comment.contains("sasl.jaas.config") || before_comment.contains("java.security.auth.login.config")
    };
    !settings.variable("SASL_JAAS_CONFIG").is_empty()
        || [settings.overrides(), &options, &settings.file_text()].iter().any(|text| text.lines().any(sets_credentials))
}

/// Defines the users of a listener with SASL. No password has a default.
fn define_users(
    settings: &mut Settings,
    listener: &str,
    is_migrated: bool,
    steps: &mut Vec<Step>,
) -> Result<(), Rejection> {
    let has_jaas_file = find_file(settings, JAAS_FILE).is_some();
    let passwords = or(settings.raw("KAFKA_BROKER_PASSWORD"), settings.raw("KAFKA_CLIENT_PASSWORDS")).to_owned();
    let nodes_password = or(settings.raw("KAFKA_INTER_BROKER_PASSWORD"), settings.raw("KAFKA_CONTROLLER_PASSWORD"));
    if passwords.is_empty() && nodes_password.is_empty() && !has_jaas_file {
        return Ok(());
    }
    if !is_migrated && !has_jaas_file && has_other_credentials(settings) {
        steps.push(Step::Warn(format!(
            "listener {listener} gets no users from Bitnami's variables, because a JAAS file or sasl.jaas.config is \
             given"
        )));
        return Ok(());
    }
    let prefix = prefix_of(listener);
    let is_controller = names(settings.variable("CONTROLLER_LISTENER_NAMES")).iter().any(|name| name == listener);
    let is_inter_broker = or(&names(settings.variable("INTER_BROKER_LISTENER_NAME")).join(","), "INTERNAL") == listener;
    settings.set_default("SASL_ENABLED_MECHANISMS", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
    if is_controller {
        let mechanism = settings.variable("SASL_MECHANISM_CONTROLLER_PROTOCOL").to_owned();
        settings.set_default(&format!("{prefix}_SASL_ENABLED_MECHANISMS"), &mechanism);
    }
    if has_jaas_file {
        return Ok(());
    }
    // The user as which the nodes authenticate on this listener.
    let (own_user, required) = if is_controller {
        (or(settings.raw("KAFKA_CONTROLLER_USER"), "controller_user"), "KAFKA_CONTROLLER_PASSWORD")
    } else if is_inter_broker {
        (or(settings.raw("KAFKA_INTER_BROKER_USER"), "user"), "KAFKA_INTER_BROKER_PASSWORD")
    } else {
        ("", "KAFKA_CLIENT_PASSWORDS")
    };
    let own_password = settings.raw(required);
    if (if own_user.is_empty() { &passwords } else { own_password }).is_empty() {
        steps.push(Step::Warn(format!(
            "listener {listener} gets no users, because {required} is not set. Older images of Bitnami took the \
             password bitnami"
        )));
        return Ok(());
    }
    let mut users = if is_controller { String::new() } else { client_users(settings, &passwords, own_user)? };
    let mut own = String::new();
    if !own_user.is_empty() {
        own = option("username", own_user) + &option("password", own_password);
        users += &option(&format!("user_{own_user}"), own_password);
    }
    let plain = format!("org.apache.kafka.common.security.plain.PlainLoginModule required{own}{users};");
    let scram = format!("org.apache.kafka.common.security.scram.ScramLoginModule required{own};");
    for (mechanism, module) in [("PLAIN", &plain), ("SCRAM___SHA___256", &scram), ("SCRAM___SHA___512", &scram)] {
        settings.set_default(&format!("{prefix}_{mechanism}_SASL_JAAS_CONFIG"), module);
    }
    Ok(())
}

/// The options that define the clients' users, except the one that the nodes use.
fn client_users(settings: &Settings, passwords: &str, own_user: &str) -> Result<String, Rejection> {
    let mut options = String::new();
    if passwords.is_empty() {
        return Ok(options);
    }
    let mut passwords = fields(passwords, ",;");
    for user in fields(or(or(settings.raw("KAFKA_BROKER_USER"), settings.raw("KAFKA_CLIENT_USERS")), "user"), ",;") {
        let Some(password) = passwords.next() else {
            return Err(Rejection(format!(
                "KAFKA_CLIENT_PASSWORDS has no password for {user}: give one for each of KAFKA_CLIENT_USERS"
            )));
        };
        if user != own_user {
            options += &option(&format!("user_{user}"), password);
        }
    }
    if passwords.next().is_some() {
        let message = "KAFKA_CLIENT_PASSWORDS has more passwords than KAFKA_CLIENT_USERS has users: give one for each";
        return Err(Rejection(message.to_owned()));
    }
    Ok(options)
}

/// An option of a JAAS login module.
fn option(name: &str, value: &str) -> String {
    format!(" {name}=\"{}\"", as_value(value).replace('\\', r"\\").replace('"', "\\\""))
}
