//! `raftsman profile`: saved clusters. A profile is a client properties file that only its owner can read.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, Subcommand};
use raftsman_config::read_text;
use serde_json::json;

use super::{DEFAULT_SERVER, PROFILE_VARIABLE, SERVERS, Variables};
use crate::dialog::{Format, confirm};
use crate::environment::variable;
use crate::failure::Failure;
use crate::kafka::{
    ClientProperties, ConnectionArguments, JAAS_CONFIG, Properties, SERVERS_VARIABLE, block_on, jaas_config, key_value,
    read_values, servers, servers_in,
};
use crate::output::{complain, say};
use crate::private_file::{read_password, write_private};
use crate::saved_credentials::{CREDENTIALS_FILE, CredentialsFile};
use crate::schema_registry::URL;

/// The file with the name of the selected profile.
const SELECTED: &str = "selected";
const EXTENSION: &str = ".properties";

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  raftsman profile create staging --bootstrap-server kafka.example.com:9092
  raftsman profile create production --command-config client.properties
  raftsman profile create billing --command-config admin.properties --user billing --password-file secret.txt
  raftsman profile use staging
  raftsman topics list --profile production")]
pub struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Save a cluster's addresses and credentials under a name.
    Create(Create),
    /// Select the profile for commands that name no cluster.
    Use {
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Select no profile.
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// List the profiles and their files.
    List(Format),
    /// Delete a profile.
    Delete {
        name: String,
        /// Do not ask for confirmation.
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
struct Create {
    name: String,
    /// Brokers, as a comma-separated list of host:port.
    #[arg(short, long, value_name = "HOST:PORT", value_parser = servers)]
    bootstrap_server: Option<String>,
    /// URLs of the schema registry, or none. By default, commands ask the brokers for the registry.
    #[arg(long, value_name = "URL")]
    registry: Option<String>,
    /// A client properties file to copy, for example with TLS and authentication settings.
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A client property; may be repeated.
    #[arg(short = 'X', long, value_name = "KEY=VALUE", value_parser = key_value)]
    command_property: Vec<(String, String)>,
    /// Authenticate as this user, with the mechanism and the TLS settings of the other flags.
    #[arg(long, value_name = "NAME", requires = "password_file")]
    user: Option<String>,
    /// The file with that user's password, or - for standard input.
    #[arg(long, value_name = "FILE", requires = "user")]
    password_file: Option<PathBuf>,
    /// Replace an existing profile.
    #[arg(long)]
    force: bool,
}

impl Create {
    /// The properties that the flags `-X` and `--user` specify.
    fn properties(&self) -> Result<Vec<(String, String)>, Failure> {
        let mut flags = self.command_property.clone();
        let Some((user, path)) = self.user.as_ref().zip(self.password_file.as_ref()) else { return Ok(flags) };
        let given = Properties::new(read_values(self.command_config.as_deref(), &flags)?);
        let [protocol, mechanism] =
            ["security.protocol", "sasl.mechanism"].map(|key| given.get(key).unwrap_or_default().to_ascii_uppercase());
        let config = jaas_config(&mechanism, user, &read_password(path)?).filter(|_| protocol.starts_with("SASL_"));
        let config = config.ok_or_else(|| {
            let remedy = "-X security.protocol=SASL_SSL -X sasl.mechanism=SCRAM-SHA-512";
            Failure::Usage(format!("--user needs SASL with a password, as with {remedy}"))
        })?;
        flags.push((JAAS_CONFIG.to_owned(), config));
        Ok(flags)
    }
}

/// Removes the credentials that were copied from a file, so that they do not end up in a profile for a different user.
/// `flags` are the properties that were given for that user.
fn remove_other_credentials(values: &mut BTreeMap<String, String>, flags: &[(String, String)]) {
    // The keys can have a prefix, as in the file of a Connect worker.
    let parts = [
        "sasl.username",
        "sasl.password",
        JAAS_CONFIG,
        "sasl.oauthbearer.",
        "user.info",
        "bearer.auth.",
        "authorization",
        CREDENTIALS_FILE,
    ];
    let is_credential = |key: &str, value: &str| match key.ends_with("basic.auth.credentials.source") {
        true => !value.trim().eq_ignore_ascii_case("SASL_INHERIT"),
        false => parts.iter().any(|part| key.to_ascii_lowercase().contains(part)),
    };
    let is_copied = |key: &str| flags.iter().all(|(own, _)| own != key);
    for (_, urls) in values.iter_mut().filter(|(key, _)| is_copied(key)) {
        // Each part after the first begins with a URL's user or host.
        let parts = urls.split("://").enumerate();
        let parts =
            parts.map(|(index, part)| part.rsplit_once('@').filter(|_| index > 0).map_or(part, |(_, host)| host));
        *urls = Vec::from_iter(parts).join("://");
    }
    let removed = Vec::from_iter(values.extract_if(.., |key, value| is_copied(key) && is_credential(key, value)));
    if !removed.is_empty() {
        let keys = Vec::from_iter(removed.into_iter().map(|(key, _)| key)).join(", ");
        complain!("Not copied, because they are another user's credentials: {keys}.");
    }
    if values.contains_key(URL) && !values.keys().any(|key| key.contains("basic.auth.")) {
        complain!("If the registry takes the same user, add -X basic.auth.credentials.source=SASL_INHERIT.");
    }
    let is_key = |key: &&String| is_copied(key) && ["ssl.keystore.", "ssl.key."].iter().any(|part| key.contains(part));
    if let Some(key) = values.keys().find(is_key) {
        complain!("WARN the profile keeps the client certificate of the copied file ({key})");
    }
}

pub fn run(arguments: &Arguments) -> Result<ExitCode, Failure> {
    let profiles = Profiles::locate(&variable);
    match &arguments.action {
        Action::Create(create) => profiles.create(create)?,
        Action::List(format) => profiles.list(*format)?,
        Action::Use { name, .. } => {
            profiles.select(name.as_deref())?;
            say!("Commands use {} by default.", name.as_deref().unwrap_or(DEFAULT_SERVER));
            if let Some(name) = [SERVERS_VARIABLE, PROFILE_VARIABLE].iter().find(|name| variable(name).is_some()) {
                complain!("WARN {name} is set, and takes precedence");
            }
        }
        Action::Delete { name, yes } => {
            let path = profiles.existing(name)?;
            confirm(*yes, &format!("Delete profile {name}"))?;
            let saved = CredentialsFile::beside(&path);
            if saved.0.exists() {
                if let Err(failure) = block_on(saved.log_out()) {
                    complain!("WARN {failure}");
                }
                fs::remove_file(&saved.0).map_err(Failure::system(format!("cannot remove {}", saved.0.display())))?;
            }
            if profiles.saved_selection()?.as_ref() == Some(name) {
                profiles.select(None)?;
            }
            fs::remove_file(&path).map_err(Failure::system(format!("cannot remove {}", path.display())))?;
            say!("Deleted profile {name}.");
        }
    }
    Ok(ExitCode::SUCCESS)
}

pub struct Profiles {
    /// `None` for a user without a home directory.
    directory: Option<PathBuf>,
    selected_by_variable: Option<String>,
}

/// Where the commands keep a user's files.
pub fn user_directory(variables: Variables<'_>) -> Option<PathBuf> {
    let base = variables("XDG_CONFIG_HOME").or_else(|| Some(variables("HOME")? + "/.config"))?;
    Some(Path::new(&base).join("raftsman"))
}

impl Profiles {
    pub fn locate(variables: Variables<'_>) -> Profiles {
        let directory = user_directory(variables).map(|base| base.join("profiles"));
        Profiles { directory, selected_by_variable: variables(PROFILE_VARIABLE) }
    }

    pub fn selected(&self) -> Result<Option<String>, Failure> {
        self.selected_by_variable.clone().map_or_else(|| self.saved_selection(), |name| Ok(Some(name)))
    }

    /// Fills in the address and the properties file from a profile, unless flags have set them. If `name` is an
    /// absolute path, it names a properties file directly, which is useful in containers without a home directory.
    pub fn apply(&self, name: &str, connection: &mut ConnectionArguments) -> Result<(), Failure> {
        let path = if Path::new(name).is_absolute() { name.into() } else { self.existing(name)? };
        if !connection.has_address() {
            let text = Properties::new(read_values(Some(&path), &[])?).resolved(SERVERS)?.unwrap_or_default();
            connection.bootstrap_server = Some(servers_in(&format!("{SERVERS} in {}", path.display()), &text)?);
        }
        connection.is_profile = connection.command_config.is_none();
        connection.command_config.get_or_insert(path);
        Ok(())
    }

    /// A service account may have no access to its home directory, and then has no selection.
    fn saved_selection(&self) -> Result<Option<String>, Failure> {
        let path = self.directory.as_ref().map(|directory| directory.join(SELECTED));
        let Some(path) = path.filter(|path| path.exists()) else { return Ok(None) };
        let text = fs::read_to_string(&path).map_err(Failure::system(format!("cannot read {}", path.display())))?;
        Ok(Some(text.trim().to_owned()).filter(|name| !name.is_empty()))
    }

    fn directory(&self) -> Result<&Path, Failure> {
        let missing = || Failure::Usage("profiles need a directory: set HOME or XDG_CONFIG_HOME".to_owned());
        self.directory.as_deref().ok_or_else(missing)
    }

    fn path(&self, name: &str) -> Result<PathBuf, Failure> {
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c)) {
            return Err(Failure::Usage(format!("a profile name has only letters, digits, - _ and ., unlike {name:?}")));
        }
        Ok(self.directory()?.join(format!("{name}{EXTENSION}")))
    }

    pub fn existing(&self, name: &str) -> Result<PathBuf, Failure> {
        let missing = || Failure::Usage(format!("there is no profile {name}; see `raftsman profile list`"));
        Some(self.path(name)?).filter(|path| path.exists()).ok_or_else(missing)
    }

    pub fn select(&self, name: Option<&str>) -> Result<(), Failure> {
        name.map(|name| self.existing(name)).transpose()?;
        write_private(&self.directory()?.join(SELECTED), name.unwrap_or_default())
    }

    fn create(&self, create: &Create) -> Result<(), Failure> {
        let name = &create.name;
        let path = self.path(name)?;
        if path.exists() && !create.force {
            return Err(Failure::Usage(format!("profile {name} exists: edit {}, or add --force", path.display())));
        }
        // Unusable security settings fail now instead of in each command.
        let flags = create.properties()?;
        ClientProperties::read(create.command_config.as_deref(), &flags)?;
        let mut values = read_values(create.command_config.as_deref(), &flags)?;
        if create.user.is_some() {
            remove_other_credentials(&mut values, &flags);
        }
        if values.contains_key(JAAS_CONFIG) && values.contains_key("sasl.username") {
            complain!("WARN {JAAS_CONFIG} takes precedence over sasl.username; --user replaces it");
        }
        values.extend(create.bootstrap_server.clone().map(|servers| (SERVERS.to_owned(), servers)));
        values.extend(create.registry.clone().map(|url| (URL.to_owned(), url)));
        if !values.contains_key(SERVERS) {
            return Err(Failure::Usage("a profile needs an address: add --bootstrap-server HOST:PORT".to_owned()));
        }
        // Make paths absolute, because a profile can be used from any working directory.
        for (_, value) in values.iter_mut().filter(|(key, _)| key.ends_with(".location")) {
            if let Some(absolute) = std::path::absolute(value.trim()).ok().filter(|path| path.exists()) {
                *value = absolute.display().to_string();
            }
        }
        write_private(&path, &properties_text(&values))?;
        say!("Saved {}. Use it with --profile {name}, or run `raftsman profile use {name}`.", path.display());
        Ok(())
    }

    fn list(&self, format: Format) -> Result<(), Failure> {
        let directory = self.directory()?;
        let mut entries = match fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            entries => entries.map_err(Failure::system(format!("cannot read {}", directory.display())))?,
        };
        entries.sort_by_key(fs::DirEntry::file_name);
        let selected = self.selected()?;
        let mut rows = Vec::new();
        for entry in entries {
            let file = entry.file_name();
            let Some(name) = file.to_str().and_then(|file| file.strip_suffix(EXTENSION)) else { continue };
            rows.push(json!({
                "profile": name,
                "selected": selected.as_deref() == Some(name),
                "bootstrap_servers": read_values(Some(&entry.path()), &[])?.get(SERVERS),
                "file": entry.path().display().to_string(),
            }));
        }
        format.rows(&["PROFILE", "SELECTED", "BOOTSTRAP-SERVERS", "FILE"], &rows);
        Ok(())
    }

    /// Appends the properties whose values differ from those in the profile. Appending preserves the file's comments,
    /// which rewriting the file would lose.
    pub fn amend(&self, name: &str, properties: &[(&str, &str)]) -> Result<(), Failure> {
        let path = self.existing(name)?;
        let present = read_values(Some(&path), &[])?;
        let changed = properties.iter().filter(|(key, value)| present.get(*key).is_none_or(|old| old != value));
        let changed: BTreeMap<_, _> = changed.map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        if changed.is_empty() {
            return Ok(());
        }
        let text = read_text(&path).map_err(Failure::system(format!("cannot read {}", path.display())))?;
        write_private(&path, &format!("{text}\n{}", properties_text(&changed)))
    }
}

fn properties_text(values: &BTreeMap<String, String>) -> String {
    let escape = |text: &str| text.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
    let line = |(key, value): (&String, &String)| format!("{}={}\n", escape(key), escape(value));
    values.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_profile_is_private_and_keeps_its_values() {
        let home = tempfile::tempdir().unwrap();
        let profiles = Profiles { directory: Some(home.path().join("new")), selected_by_variable: None };
        let create = crate::parse(["a", "--bootstrap-server=h:1", "-Xsecret=ä\\n\n#=", "-Xstore.location=Cargo.toml"]);
        profiles.create(&create).unwrap();
        assert!(profiles.create(&create).unwrap_err().to_string().contains("--force"));
        let path = profiles.existing("a").unwrap();
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        let values = read_values(Some(&path), &[]).unwrap();
        assert_eq!(values["secret"], "ä\\n\n#=");
        assert!(Path::new(&values["store.location"]).is_absolute());
    }

    #[test]
    fn the_profile_of_another_user_has_none_of_the_copied_secrets() {
        let home = tempfile::tempdir().unwrap();
        let [copied, password] = ["admin.properties", "password"].map(|name| home.path().join(name));
        let text = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=SECRET\n\
                    basic.auth.credentials.source=USER_INFO\nschema.registry.basic.auth.user.info=admin:SECRET\n\
                    schema.registry.url=https://admin:SECRET@h,https://a:SECRET,b@i\nother.urls=http://a:SECRET@j\nbearer.auth.token=SECRET\nproducer.sasl.jaas.config=SECRET";
        fs::write(&copied, text).and_then(|()| fs::write(&password, "own")).unwrap();
        let files =
            [format!("--command-config={}", copied.display()), format!("--password-file={}", password.display())];
        let profiles = Profiles { directory: Some(home.path().join("new")), selected_by_variable: None };
        profiles.create(&crate::parse(["a", "-bh:1", "--user=shop", &files[0], &files[1]])).unwrap();
        let saved = fs::read_to_string(profiles.existing("a").unwrap()).unwrap();
        assert!(saved.contains("shop") && !saved.contains("SECRET") && !saved.contains("USER_INFO"), "{saved}");
    }
}
