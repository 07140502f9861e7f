//! The actions of `raftsman schemas` that ask a registry. Each returns whether the result is positive.

use std::path::{Path, PathBuf};

use clap::Args;
use raftsman_cli_support::addressing::ClusterArguments;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::{ConnectionArguments, Properties, key_value, read_values, servers};
use raftsman_cli_support::output::{complain, say};
use raftsman_cli_support::schema_registry::{Definition, LATEST, RegistryClient, RegistryError, URL, read_schema_file};
use raftsman_schemas::protobuf::imports_of;
use raftsman_schemas::registry::wire::SchemaId;
use raftsman_schemas::registry::{Reference, Subject, Violation};
use raftsman_schemas::{Format, Incompatibility, Schema};
use serde_json::{Value, json};

use super::{Output, Parser, level, print_verdict};

/// The codes with which a registry rejects a schema as incompatible or invalid.
const REJECTED_SCHEMA: [u64; 3] = [409, 40901, INVALID_SCHEMA];
const INVALID_SCHEMA: u64 = 42201;

#[derive(Debug, Args)]
pub struct RegistryArguments {
    /// Comma-separated URLs of the schema registry, such as http://localhost:8081. By default
    /// SCHEMA_REGISTRY_URL, else the profile's registry, else the brokers' own.
    #[arg(long, global = true, value_name = "URL")]
    registry: Option<String>,
    /// A file with properties of the registry's client: schema.registry.url, basic.auth.user.info,
    /// schema.registry.ssl.truststore.location and others.
    #[arg(long, global = true, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// A property of the registry's client, overriding --command-config; may be repeated.
    #[arg(long, global = true, value_name = "KEY=VALUE", value_parser = key_value)]
    command_property: Vec<(String, String)>,
    /// Use the registry that these brokers serve.
    #[arg(short, long, global = true, value_name = "HOST:PORT", value_parser = servers)]
    bootstrap_server: Option<String>,
    /// Use the registry of a saved cluster; see `raftsman profile`.
    #[arg(long, global = true, value_name = "NAME")]
    profile: Option<String>,
}

impl RegistryArguments {
    pub fn are_given(&self) -> bool {
        let has_address = self.registry.is_some() || self.bootstrap_server.is_some() || self.profile.is_some();
        has_address || self.command_config.is_some() || !self.command_property.is_empty()
    }

    pub async fn client(&self) -> Result<RegistryClient, Failure> {
        let mut properties = Properties::new(read_values(self.command_config.as_deref(), &self.command_property)?);
        properties.set(URL, self.registry.as_ref());
        let connection = ConnectionArguments {
            bootstrap_server: self.bootstrap_server.clone(),
            command_config: self.command_config.clone(),
            ..ConnectionArguments::default()
        };
        let cluster = ClusterArguments { connection, profile: self.profile.clone() };
        if self.profile.is_none() && properties.get(URL).is_some_and(|urls| !cluster.has_token_for(urls)) {
            let client = RegistryClient::new(&properties)?;
            properties.warn_of_unused("the registry's client");
            return Ok(client);
        }
        let target = cluster.resolve()?;
        let missing = "the cluster has no schema registry: set schema.registry.listener on its brokers, or name the \
                       registry, as --registry http://localhost:8081 does";
        let registry = target.registry(self.registry.as_deref(), &self.command_property, None).await?;
        registry.ok_or_else(|| Failure::Usage(missing.to_owned()))
    }
}

pub fn subject(name: &str) -> Result<Subject, &'static str> {
    Some(Subject::new(name)).filter(|subject| !subject.as_str().is_empty()).ok_or("expected the name of a subject")
}

pub fn version(text: &str) -> Result<i32, &'static str> {
    match text.parse() {
        Ok(number @ 1..) => Ok(number),
        _ if text.eq_ignore_ascii_case("latest") => Ok(LATEST),
        _ => Err("expected a version from 1, or latest"),
    }
}

/// Reads `[NAME=]SUBJECT[@VERSION]`.
pub fn reference(text: &str) -> Result<Reference, &'static str> {
    let (names, number) = text.rsplit_once('@').unwrap_or((text, "latest"));
    let (name, target) = names.rsplit_once('=').unwrap_or((names, names));
    subject(target)?;
    Ok(Reference { name: name.to_owned(), subject: target.to_owned(), version: version(number)? })
}

/// Maps a missing subject, version or ID to `None`, because that is a negative result rather than an error.
pub fn unless_missing<T>(response: Result<T, RegistryError>) -> Result<Option<T>, Failure> {
    match response {
        Err(error) if error.is_missing() => {
            complain!("{error}");
            Ok(None)
        }
        response => Ok(Some(response?)),
    }
}

pub async fn list(client: &RegistryClient, subject: Option<&Subject>, output: Output) -> Result<bool, Failure> {
    let names = match subject {
        None => Vec::from_iter(client.subjects().await?.into_iter().map(Value::from)),
        Some(subject) => {
            let Some(versions) = unless_missing(client.versions(subject).await)? else { return Ok(false) };
            versions.into_iter().map(Value::from).collect()
        }
    };
    match output.json {
        true => say!("{}", Output::json_line(&names.into())),
        false => {
            names.iter().for_each(|name| say!("{}", name.as_str().map_or_else(|| name.to_string(), str::to_owned)))
        }
    }
    Ok(true)
}

/// Only the schema's text goes to standard output, so that it can be saved as a file.
pub async fn show(
    client: &RegistryClient,
    subject: &Subject,
    number: i32,
    id: Option<i32>,
    output: Output,
) -> Result<bool, Failure> {
    let found = match id {
        Some(id) => client.schema(SchemaId::Id(id), subject).await.map(|stored| (format!("Id {id}"), None, id, stored)),
        None => (client.version(subject, number).await)
            .map(|(number, id, stored)| (format!("Version {number} of {subject}, id {id}"), Some(number), id, stored)),
    };
    let Some((title, version, id, stored)) = unless_missing(found)? else { return Ok(false) };
    if output.json {
        let Definition { format, text, references, .. } = &stored.definition;
        let references =
            references.iter().map(|it| json!({ "name": it.name, "subject": it.subject, "version": it.version }));
        let shown = json!({
            "subject": Some(stored.subject.as_str()).filter(|name| !name.is_empty()), "version": version, "id": id,
            "format": format.name(), "schema": text, "references": Vec::from_iter(references),
        });
        say!("{}", Output::json_line(&shown));
        return Ok(true);
    }
    complain!("{title}, {}", stored.definition.format.name());
    for Reference { name, subject, version } in &stored.definition.references {
        complain!("It refers to {name}={subject}@{version}");
    }
    say!("{}", stored.definition.text.trim_end());
    Ok(true)
}

/// A subject to which files are offered, with the references that all of them get.
pub struct Destination<'a> {
    client: &'a RegistryClient,
    subject: &'a Subject,
    references: Vec<Reference>,
    parser: Parser,
}

impl<'a> Destination<'a> {
    pub async fn new(
        client: &'a RegistryClient,
        subject: &'a Subject,
        references: &[Reference],
        parser: Parser,
    ) -> Result<Destination<'a>, Failure> {
        let mut references = references.to_vec();
        // Not every registry takes -1, and the latest version may change meanwhile.
        for reference in references.iter_mut().filter(|reference| reference.version == LATEST) {
            reference.version = client.target(subject, reference).await?.0;
        }
        let parser = Parser { references: client.imports(subject, &references).await?, ..parser };
        Ok(Destination { client, subject, references, parser })
    }

    /// The inner error says why the file is no valid schema.
    fn read(&self, path: &Path) -> Result<Result<Definition, String>, Failure> {
        let text = read_schema_file(path)?;
        let (schema, references) =
            (self.parser.parse_text(path, &text)?, in_import_order(&text, self.references.clone()));
        Ok(schema.map(|schema| Definition { format: schema.format(), text, references, metadata: Value::Null }))
    }

    /// The files that a Protobuf file imports and that no reference names.
    fn local_imports(&self, path: &Path, text: &str) -> Result<Option<Vec<(String, String)>>, Failure> {
        let needs_imports = self.parser.is_protobuf(path) && self.parser.parse_text(path, text)?.is_err();
        needs_imports.then(|| self.parser.find_imports(path, text)).transpose()
    }

    /// Why a file or one of its local imports would be refused. A registry can check a schema only after its imports are
    /// registered, so this applies the subjects' compatibility levels here.
    async fn objection(&self, path: &Path, text: &str, files: &[(String, String)]) -> Result<Option<String>, Failure> {
        let own = [(path, self.subject.clone(), text, files)];
        let imports = files
            .iter()
            .enumerate()
            .map(|(index, (name, text))| (Path::new(name), self.subject.resolve(name), text.as_str(), &files[..index]));
        for (path, subject, text, files) in own.into_iter().chain(imports) {
            let schema = match self.parser.parse_with_imports(path, text, files)? {
                Ok(schema) => schema,
                Err(why) => return Ok(Some(why)),
            };
            let mut earlier = Vec::new();
            match self.client.versions(&subject).await {
                Err(error) if error.is_missing() => continue,
                numbers => {
                    for number in numbers? {
                        earlier.push((
                            number,
                            self.client.codec(&self.client.version(&subject, number).await?.2).await?.0,
                        ));
                    }
                }
            }
            let level = level(&self.client.compatibility(Some(&subject)).await?).map_err(Failure::Message)?;
            let earlier = Vec::from_iter(earlier.iter().map(|(number, codec)| (*number, codec.schema())));
            // A registry accepts a version that it has already.
            let is_same = |known: &Schema| {
                known.canonical_text() == schema.canonical_text() && known.problems_reading(&schema).is_empty()
            };
            let is_known = earlier.iter().any(|(_, known)| is_same(known));
            if let Some(Violation { version, problem, .. }) =
                level.check(&schema, &earlier).first().filter(|_| !is_known)
            {
                let (shown, Incompatibility { rule, path, explanation }) = (path.display(), problem);
                return Ok(Some(format!(
                    "{shown} is not compatible with version {version} of {subject}: {path}: {explanation} ({rule})"
                )));
            }
        }
        Ok(None)
    }

    /// Registers the local imports of a file, unless the file or one of them would be refused.
    pub async fn register_imports(&mut self, path: &Path, output: Output) -> Result<bool, Failure> {
        let text = read_schema_file(path)?;
        let Some(files) = self.local_imports(path, &text)? else { return Ok(true) };
        if let Some(why) = self.objection(path, &text, &files).await? {
            reject(path, &why, output);
            return Ok(false);
        }
        self.parser.references.extend(files.iter().cloned());
        let mut available = self.references.clone();
        let references_of = |text: &str, available: &[Reference]| {
            let names = imports_of(text);
            in_import_order(text, available.iter().filter(|it| names.contains(&it.name)).cloned().collect())
        };
        for (name, text) in files {
            let (subject, references) = (self.subject.resolve(&name), references_of(&text, &available));
            let schema = Definition { format: Format::Protobuf, text, references, metadata: Value::Null };
            // An unchanged import needs no permission to write.
            let version = match self.client.own_version_of(&subject, &schema).await? {
                Some(version) => version,
                None => {
                    let registered = self.client.register(&subject, &schema, false).await;
                    if unless_rejected(Path::new(&name), registered, output)?.is_none() {
                        return Ok(false);
                    }
                    self.client.version_of(&subject, &schema).await?
                }
            };
            complain!("The import {name} is version {version} of {subject}.");
            available.push(Reference { subject: name.clone(), name, version });
        }
        let added = references_of(&text, &available[self.references.len()..]);
        self.references.extend(added);
        Ok(true)
    }

    pub async fn register(&self, path: &Path, normalize: bool, output: Output) -> Result<bool, Failure> {
        let Ok(schema) = self.read(path)?.inspect_err(|why| reject(path, why, output)) else { return Ok(false) };
        // A user who may write a subject need not be allowed to read it.
        let known = self.client.own_version_of(self.subject, &schema).await.ok().flatten();
        let Some(id) = unless_rejected(path, self.client.register(self.subject, &schema, normalize).await, output)?
        else {
            return Ok(false);
        };
        if let Some(version) = known {
            complain!("Nothing has changed: it is version {version} already.");
            if let Ok((latest, ..)) = self.client.version(self.subject, LATEST).await
                && latest != version
            {
                complain!(
                    "Version {latest} stays the latest; `raftsman schemas delete {} {latest}` removes it.",
                    self.subject
                );
            }
        }
        match output.json {
            true => say!("{}", Output::json_line(&json!({ "subject": self.subject.as_str(), "id": id }))),
            false => say!("{} is registered under {} with id {id}.", path.display(), self.subject),
        }
        Ok(true)
    }

    pub async fn check(&self, files: &[PathBuf], output: Output) -> Result<bool, Failure> {
        let mut are_compatible = true;
        for path in files {
            are_compatible &= self.check_file(path, output).await?;
        }
        Ok(are_compatible)
    }

    async fn passes_registry(&self, path: &Path, output: Output) -> Result<bool, Failure> {
        let Ok(schema) = self.read(path)?.inspect_err(|why| reject(path, why, output)) else { return Ok(false) };
        let objections = unless_rejected(path, self.client.objections(self.subject, &schema).await, output)?;
        if let Some(Some(objections)) = &objections {
            let lines = String::from_iter(objections.iter().map(|objection| format!("\n  {objection}")));
            let end = if objections.is_empty() { "." } else { ":" };
            reject(path, &format!("{} is not compatible with {}{end}{lines}", path.display(), self.subject), output);
        }
        Ok(objections == Some(None))
    }

    async fn check_file(&self, path: &Path, output: Output) -> Result<bool, Failure> {
        let (Destination { client, subject, .. }, shown) = (self, path.display());
        let text = read_schema_file(path)?;
        if let Some(files) = self.local_imports(path, &text)? {
            if let Some(why) = self.objection(path, &text, &files).await? {
                reject(path, &why, output);
                return Ok(false);
            }
        } else if !self.passes_registry(path, output).await? {
            return Ok(false);
        }
        // Every schema passes for a misspelt subject, so the message must tell the two cases apart.
        let message = match client.versions(subject).await {
            Err(error) if error.is_missing() => format!("{shown} is valid, and {subject} has no versions yet."),
            versions => versions.map(|_| format!("{shown} is compatible with {subject}."))?,
        };
        print_verdict(path, true, &message, output);
        Ok(true)
    }
}

/// Serializers look a Protobuf schema up with its references in the order of its imports. Other formats keep theirs.
fn in_import_order(text: &str, mut references: Vec<Reference>) -> Vec<Reference> {
    let imports = imports_of(text);
    references.sort_by_key(|reference| imports.iter().position(|name| *name == reference.name).unwrap_or(usize::MAX));
    references
}

fn reject(path: &Path, why: &str, output: Output) {
    print_verdict(path, false, why, output);
}

/// Maps an incompatible or invalid schema to `None`, because that is a negative result rather than an error.
fn unless_rejected<T>(path: &Path, response: Result<T, RegistryError>, output: Output) -> Result<Option<T>, Failure> {
    match response {
        Err(error) if error.code().is_some_and(|code| REJECTED_SCHEMA.contains(&code)) => {
            reject(path, &format!("{} is refused: {error}", path.display()), output);
            if error.code() != Some(INVALID_SCHEMA) {
                complain!("To allow this change, see `raftsman schemas compatibility --help`.");
            }
            Ok(None)
        }
        response => Ok(Some(response?)),
    }
}
