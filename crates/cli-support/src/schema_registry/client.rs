//! The requests that the tools send to a registry.

use std::collections::BTreeSet;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use raftsman_net::Method;
use raftsman_schemas::codec::Codec;
use raftsman_schemas::registry::wire::SchemaId;
use raftsman_schemas::registry::{Reference, Subject};
use raftsman_schemas::{Format, Import, MAX_SCHEMA_BYTES, Schema};
use serde_json::{Value, json};

use super::servers::{RegistryError, Servers};
use crate::failure::Failure;
use crate::kafka::Properties;
use crate::output::complain;

/// Stands for a subject's latest version.
pub const LATEST: i32 = -1;

const MAX_IMPORTS: usize = 1000;
/// The size that is charged for each reference in addition to its names, so that the size limit also bounds a list of
/// references with empty names.
const REFERENCE_BYTES: usize = 16;

/// A schema as it is sent to a registry.
#[derive(Debug, Clone)]
pub struct Definition {
    pub format: Format,
    pub text: String,
    pub references: Vec<Reference>,
    /// Null if there is none.
    pub metadata: Value,
}

impl Definition {
    /// `imports` are those of [`RegistryClient::imports`].
    pub fn parse(&self, imports: &[(String, String)]) -> Result<Schema, RegistryError> {
        let imports = Vec::from_iter(imports.iter().map(|(name, text)| Import { name, text }));
        Schema::parse_stored(self.format, &self.text, &imports)
            .map_err(|why| RegistryError::Unusable(format!("the schema is not valid: {why}")))
    }

    /// Leaves out the fields that have their defaults, because older registries do not know them.
    fn to_json(&self) -> Value {
        let mut body = json!({"schema": self.text});
        if self.format != Format::Avro {
            body["schemaType"] = self.format.name().into();
        }
        if !self.references.is_empty() {
            let one = |it: &Reference| json!({"name": it.name, "subject": it.subject, "version": it.version});
            body["references"] = self.references.iter().map(one).collect();
        }
        if !self.metadata.is_null() {
            body["metadata"] = self.metadata.clone();
        }
        body
    }
}

/// A schema that a registry has.
#[derive(Debug, Clone)]
pub struct Stored {
    pub definition: Definition,
    /// A subject that has the schema, or else the subject of the request. References are resolved in the context of
    /// this subject.
    pub subject: Subject,
    /// Whether it has rules that serializers must run, such as the encryption of fields.
    has_rules: bool,
}

impl Stored {
    /// A schema that is yet to be registered under `subject`.
    pub fn local(definition: Definition, subject: Subject) -> Stored {
        Stored { definition, subject, has_rules: false }
    }

    fn read(response: &Value, asked: &Subject) -> Result<Stored, RegistryError> {
        let type_name = response["schemaType"].as_str().unwrap_or(Format::Avro.name());
        let unknown = || RegistryError::Unusable(format!("the schema has the unknown type {type_name}"));
        let definition = Definition {
            format: Format::from_name(type_name).ok_or_else(unknown)?,
            text: response["schema"].as_str().ok_or_else(|| lacks("a schema"))?.to_owned(),
            references: Reference::list_from_json(response.get("references"))
                .ok_or_else(|| lacks("valid references"))?,
            metadata: response["metadata"].clone(),
        };
        let subject = response["subject"].as_str().or(response["subjects"][0].as_str());
        let has_rules = raftsman_schemas::registry::has_rules(&response["ruleSet"]);
        Ok(Stored { definition, subject: subject.map_or_else(|| asked.clone(), Subject::new), has_rules })
    }
}

pub struct RegistryClient {
    servers: Servers,
}

impl RegistryClient {
    pub fn new(properties: &Properties) -> Result<RegistryClient, Failure> {
        Ok(RegistryClient { servers: Servers::new(properties)? })
    }

    /// The ID of the Kafka cluster that stores the schemas.
    pub async fn cluster_id(&self) -> Result<Option<String>, RegistryError> {
        let response = self.servers.ask("/v1/metadata/id", None).await?;
        Ok(response["scope"]["clusters"]["kafka-cluster"].as_str().map(str::to_owned))
    }

    pub async fn subjects(&self) -> Result<Vec<String>, RegistryError> {
        let response = self.servers.ask("/subjects", None).await?;
        serde_json::from_value(response).map_err(|_| lacks("a list of subjects"))
    }

    pub async fn versions(&self, subject: &Subject) -> Result<Vec<i32>, RegistryError> {
        let response = self.servers.ask(&format!("/subjects/{}/versions", encoded(subject)), None).await?;
        serde_json::from_value(response).map_err(|_| lacks("a list of versions"))
    }

    /// A version with its number and its id. A number also finds a soft-deleted version.
    pub async fn version(&self, subject: &Subject, number: i32) -> Result<(i32, i32, Stored), RegistryError> {
        let version = if number == LATEST { "latest".to_owned() } else { format!("{number}?deleted=true") };
        let response = self.servers.ask(&format!("/subjects/{}/versions/{version}", encoded(subject)), None).await?;
        let found = whole(&response, "version")?;
        // Unless the subject is an alias, the registry has fallen back to another context, whose IDs mean other schemas.
        if response["subject"].as_str().is_some_and(|it| it != subject.as_str()) {
            let path = format!("/subjects/{}/versions?deleted={}", encoded(subject), number != LATEST);
            if !self.servers.ask(&path, None).await?.as_array().is_some_and(|own| own.contains(&found.into())) {
                return Err(RegistryError::Rejected { code: 40402, text: format!("{subject} has no version {found}") });
            }
        }
        Ok((found, whole(&response, "id")?, Stored::read(&response, subject)?))
    }

    /// Fetches a schema by its ID. IDs are unique only within a context, so the context of the subject `near` is
    /// searched first. `near` may be empty.
    pub async fn schema(&self, id: SchemaId, near: &Subject) -> Result<Stored, RegistryError> {
        let path = match id {
            SchemaId::Id(id) => format!("/schemas/ids/{id}?includeSubjects=true"),
            SchemaId::Guid(guid) => format!("/schemas/guids/{guid}"),
        };
        if matches!(id, SchemaId::Id(_)) && !near.as_str().is_empty() {
            match self.servers.ask(&format!("{path}&subject={}", encoded(near)), None).await {
                // Some registries search only that subject, so retry without it. A subject in a named context gets no
                // retry, because the same ID can name another schema in the default context.
                Err(error) if error.is_missing() && !near.as_str().starts_with(":.") => {}
                response => return Stored::read(&response?, near),
            }
        }
        Stored::read(&self.servers.ask(&path, None).await?, near)
    }

    /// Parses a schema with its imports. Also returns the size of their texts.
    pub async fn codec(&self, stored: &Stored) -> Result<(Codec, usize), RegistryError> {
        let imports = self.imports(&stored.subject, &stored.definition.references).await?;
        let bytes = stored.definition.text.len() + imports.iter().map(|(_, text)| text.len()).sum::<usize>();
        Ok((Codec::new(stored.definition.parse(&imports)?.into(), stored.has_rules), bytes))
    }

    /// The names and texts of all schemas that a schema of `subject` references, directly or indirectly. Each schema
    /// comes after its own dependencies.
    pub async fn imports(
        &self,
        subject: &Subject,
        references: &[Reference],
    ) -> Result<Vec<(String, String)>, RegistryError> {
        enum Step {
            Fetch(Subject, Reference),
            Add(String, String),
        }
        let fetch = |subject: &Subject, reference: &Reference| Step::Fetch(subject.clone(), reference.clone());
        let mut steps = Vec::from_iter(references.iter().rev().map(|reference| fetch(subject, reference)));
        let (mut imports, mut names, mut bytes) = (Vec::new(), BTreeSet::new(), 0);
        while let Some(step) = steps.pop() {
            match step {
                Step::Add(name, text) => imports.push((name, text)),
                // A name is imported once, which also ends cycles.
                Step::Fetch(_, reference) if names.contains(&reference.name) => {}
                Step::Fetch(referrer, reference) => {
                    let (_, Stored { definition, subject, .. }) = self.target(&referrer, &reference).await?;
                    let size = |it: &Reference| it.name.len() + it.subject.len() + REFERENCE_BYTES;
                    bytes += definition.text.len() + subject.as_str().len();
                    bytes += definition.references.iter().map(size).sum::<usize>();
                    if names.len() == MAX_IMPORTS || bytes > MAX_SCHEMA_BYTES {
                        return Err(RegistryError::Unusable(format!(
                            "the schema refers to more than {MAX_IMPORTS} others, or {MAX_SCHEMA_BYTES} bytes"
                        )));
                    }
                    names.insert(reference.name.clone());
                    steps.push(Step::Add(reference.name, definition.text));
                    steps.extend(definition.references.iter().rev().map(|reference| fetch(&subject, reference)));
                }
            }
        }
        Ok(imports)
    }

    /// The version that a reference in a schema of `referrer` names, with its number.
    pub async fn target(&self, referrer: &Subject, reference: &Reference) -> Result<(i32, Stored), RegistryError> {
        match self.version(&referrer.resolve(&reference.subject), reference.version).await {
            Err(error) if error.is_missing() => {
                Err(RegistryError::Unusable(format!("the reference {} is missing: {error}", reference.name)))
            }
            found => found.map(|(number, _, stored)| (number, stored)),
        }
    }

    /// Returns the id, also if the subject has the schema already.
    pub async fn register(
        &self,
        subject: &Subject,
        schema: &Definition,
        normalize: bool,
    ) -> Result<i32, RegistryError> {
        self.submit(format!("/subjects/{}/versions", encoded(subject)), schema, normalize).await
    }

    /// The id of a schema that the subject has.
    pub async fn look_up(&self, subject: &Subject, schema: &Definition, normalize: bool) -> Result<i32, RegistryError> {
        self.submit(format!("/subjects/{}", encoded(subject)), schema, normalize).await
    }

    /// The number of the subject's version that has this schema.
    pub async fn version_of(&self, subject: &Subject, schema: &Definition) -> Result<i32, RegistryError> {
        whole(&self.servers.ask(&format!("/subjects/{}", encoded(subject)), Some(&schema.to_json())).await?, "version")
    }

    /// Like [`version_of`](Self::version_of), but `None` unless this very subject has the schema. Registries also
    /// search other contexts.
    pub async fn own_version_of(&self, subject: &Subject, schema: &Definition) -> Result<Option<i32>, RegistryError> {
        match self.servers.ask(&format!("/subjects/{}", encoded(subject)), Some(&schema.to_json())).await {
            Ok(found) if found["subject"] == subject.as_str() => whole(&found, "version").map(Some),
            Err(error) if !error.is_missing() => Err(error),
            _ => Ok(None),
        }
    }

    /// Deletes a version, or else all of them. A permanent deletion must follow a soft one.
    pub async fn delete(
        &self,
        subject: &Subject,
        version: Option<i32>,
        is_permanent: bool,
    ) -> Result<(), RegistryError> {
        let version = version.map(|number| format!("/versions/{number}")).unwrap_or_default();
        let path = format!("/subjects/{}{version}?permanent={is_permanent}", encoded(subject));
        self.servers.request(Method::DELETE, &path, None).await.map(drop)
    }

    /// The compatibility level that applies to a subject, or else the registry's default.
    pub async fn compatibility(&self, subject: Option<&Subject>) -> Result<String, RegistryError> {
        let response = self.servers.ask(&format!("{}?defaultToGlobal=true", config_path(subject)), None).await?;
        response["compatibilityLevel"].as_str().map(str::to_owned).ok_or_else(|| lacks("a compatibility level"))
    }

    pub async fn set_compatibility(&self, subject: Option<&Subject>, level: &str) -> Result<(), RegistryError> {
        let body = json!({ "compatibility": level });
        self.servers.request(Method::PUT, &config_path(subject), Some(&body)).await.map(drop)
    }

    /// The settings that the subject itself has, in the form that [`set_settings`](Self::set_settings) takes.
    pub async fn own_settings(&self, subject: &Subject) -> Result<Option<Value>, RegistryError> {
        let mut settings = match self.servers.ask(&config_path(Some(subject)), None).await {
            Err(error) if error.is_missing() || error.code() == Some(NO_SUBJECT_SETTINGS) => return Ok(None),
            settings => settings?,
        };
        if let Some(level) = settings.as_object_mut().and_then(|members| members.remove("compatibilityLevel")) {
            settings["compatibility"] = level;
        }
        Ok(Some(settings))
    }

    /// `None` returns the subject to the registry's defaults.
    pub async fn set_settings(&self, subject: &Subject, settings: Option<&Value>) -> Result<(), RegistryError> {
        let method = if settings.is_some() { Method::PUT } else { Method::DELETE };
        self.servers.request(method, &config_path(Some(subject)), settings).await.map(drop)
    }

    async fn submit(&self, path: String, schema: &Definition, normalize: bool) -> Result<i32, RegistryError> {
        let path = path + if normalize { "?normalize=true" } else { "" };
        whole(&self.servers.ask(&path, Some(&schema.to_json())).await?, "id")
    }

    /// Why the schema may not become the subject's next version. `None` if it may.
    pub async fn objections(
        &self,
        subject: &Subject,
        schema: &Definition,
    ) -> Result<Option<Vec<String>>, RegistryError> {
        let (path, body) = (format!("/compatibility/subjects/{}/versions", encoded(subject)), schema.to_json());
        let mut response = self.servers.ask(&format!("{path}?verbose=true"), Some(&body)).await;
        if response.as_ref().is_err_and(|error| matches!(error.code(), Some(404 | 405))) {
            response = self.servers.ask(&format!("{path}/latest?verbose=true"), Some(&body)).await;
            if response.is_ok() {
                complain!("WARN this registry needs a version to check against, so it may look at the latest only");
            }
        }
        let response = match response {
            Err(error) if error.is_missing() => return Ok(None),
            response => response?,
        };
        let is_compatible = response["is_compatible"].as_bool().ok_or_else(|| lacks("is_compatible"))?;
        let messages = response["messages"].as_array().into_iter().flatten();
        Ok((!is_compatible).then(|| messages.filter_map(Value::as_str).map(str::to_owned).collect()))
    }
}

/// The code for a subject without settings of its own.
const NO_SUBJECT_SETTINGS: u64 = 40408;

fn config_path(subject: Option<&Subject>) -> String {
    subject.map_or_else(|| "/config".to_owned(), |subject| format!("/config/{}", encoded(subject)))
}

fn lacks(what: &str) -> RegistryError {
    RegistryError::NoResponse(format!("the registry's response lacks {what}; is the URL that of a schema registry?"))
}

fn whole(response: &Value, field: &str) -> Result<i32, RegistryError> {
    response[field].as_i64().and_then(|number| number.try_into().ok()).ok_or_else(|| lacks(&format!("the {field}")))
}

/// A subject as a part of a URL.
fn encoded(subject: &Subject) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    // A URL cannot have `.` or `..` as a segment, so these subjects are qualified with the default context.
    let context = if matches!(subject.as_str(), "." | "..") { ":.:" } else { "" };
    format!("{context}{}", utf8_percent_encode(subject.as_str(), RESERVED))
}
