//! The requests that bring a schema: registering, looking up, and testing compatibility.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::body::{Submission, check_name};
use super::request::{Filter, Right, View};
use super::response::{Rejection, Reply};
use super::{Call, ok};
use crate::avro::Checks;
use crate::registry::content::{Fingerprint, md5_of};
use crate::registry::contract::Contract;
use crate::registry::parsing::{Imports, SMALL_TEXT_BYTES, parse};
use crate::registry::record::Key;
use crate::registry::settings::Mode;
use crate::registry::{Content, Guid, Object, Record, Reference, Version, object};
use crate::{Format, InvalidSchema, MAX_SCHEMA_BYTES, Schema};

/// How many of a subject's newest versions, and how much of their text, are searched for another
/// spelling of a schema. Each has to be parsed once.
const MAX_RESPELLED_VERSIONS: usize = 1000;
const MAX_RESPELLED_BYTES: usize = 2 * MAX_SCHEMA_BYTES;

/// How much text one request may have compared. The new schema counts once for each version.
const MAX_COMPARED_BYTES: usize = 16 * MAX_SCHEMA_BYTES;

const MAX_MESSAGES: usize = 20;

/// A submitted schema that is valid.
struct Candidate {
    schema: Schema,
    /// An invalid Avro name or default. The schema can be found and imported, but not registered as new.
    flaw: Option<InvalidSchema>,
    normalize: bool,
    normalized: OnceCell<Guid>,
    /// With the metadata and rules as they were sent.
    sent: Arc<Content>,
    /// With those that it inherits from the latest version and from the settings.
    complete: Arc<Content>,
}

impl<'a> Call<'a> {
    pub(super) fn register(&self, submission: &Submission, view: View, records: &mut Vec<Record>) -> Reply {
        let Self { registry, subject, .. } = self;
        let importing = registry.mode(subject) == Mode::Import && submission.id.is_some();
        let as_asked = |version: &Version| {
            !version.deleted
                && submission.id.is_none_or(|id| id == version.id)
                && submission.number.is_none_or(|number| number == version.number)
        };
        let candidate = match self.candidate(submission, importing) {
            Ok(candidate) => candidate,
            Err(rejection) => return self.registered(self.verbatim(submission, &as_asked).ok_or(rejection)?, view),
        };
        if let Some(existing) = self.existing(&candidate, &as_asked) {
            return self.registered(existing, view);
        }
        self.require_writable()?;
        check_name(subject)?;
        let version = match submission.id {
            // The ids are shared by all subjects of a context, and a high one uses them up.
            Some(_) if importing && !(self.allowed)(Right::ChangeSettings, None) => {
                return Err(Rejection::Denied(Right::ChangeSettings, subject.context()));
            }
            Some(id) if importing => self.imported(id, submission.number, candidate.sent)?,
            Some(_) => return Err(self.not_permitted("is not in IMPORT mode, so the registry chooses the id")),
            None => self.next_version(submission, candidate)?,
        };
        let context = subject.context();
        if !subject.in_default_context() && !registry.contexts.contains(&context) {
            let value = object([("tenant", "default".into()), ("context", subject.context_name().into())]);
            records.push(Key::Context(context).with(value));
        }
        records.push(version.to_record());
        self.registered(&version, view)
    }

    fn registered(&self, version: &Version, view: View) -> Reply {
        if self.extended { self.show_version(version, view) } else { ok(json!({"id": version.id})) }
    }

    fn next_version(&self, submission: &Submission, candidate: Candidate) -> Result<Version, Rejection> {
        let Self { registry, subject, .. } = self;
        if registry.mode(subject) == Mode::Import {
            return Err(self.not_permitted("is in IMPORT mode, so a schema must come with its id"));
        }
        let number = self.next_number()?;
        if let Some(asked) = submission.number.filter(|&asked| asked != number) {
            return Err(Rejection::InvalidSchema(format!("it is to be version {asked}, but the next one is {number}")));
        }
        for reference in &candidate.complete.references {
            if self.target(reference)?.deleted {
                return Err(Rejection::InvalidSchema(format!("the reference \"{}\" is soft-deleted", reference.name)));
            }
        }
        candidate.complete.contract.check().map_err(Rejection::InvalidSchema)?;
        if submission.propagates_tags && registry.latest(subject).is_some_and(|it| may_have_tags(&it.content)) {
            return Err(Rejection::BadBody(
                "This registry cannot copy tags. Put them into the schema, and remove propagateSchemaTags".into(),
            ));
        }
        // Forcing is as powerful as setting the level to NONE.
        let is_forced = submission.force && (self.allowed)(Right::ChangeSettings, Some(subject.as_str()));
        let messages = self.violations(&candidate, self.comparable(&candidate).filter(|_| !is_forced))?;
        if submission.force && !is_forced && !messages.is_empty() {
            return Err(Rejection::Denied(Right::ChangeSettings, subject.clone()));
        }
        if !messages.is_empty() {
            let level = registry.level(subject).name();
            return Err(Rejection::Incompatible(subject.clone(), format!("{level} forbids {}", messages.join("; "))));
        }
        let content = candidate.complete;
        let twin = registry.with_hash(content.digest, Some(&subject.context())).find(|it| it.content == content);
        let (id, content) = match twin {
            Some(twin) => (Some(twin.id), twin.content.clone()),
            None => (registry.highest_id(subject).checked_add(1), content),
        };
        let id = id.ok_or_else(|| self.not_permitted("lies in a context that has used up its ids"))?;
        Ok(Version { subject: subject.clone(), number, id, deleted: false, content, unknown: Object::new() })
    }

    /// An import never changes what an id or a version stands for.
    fn imported(&self, id: i32, number: Option<i32>, mut content: Arc<Content>) -> Result<Version, Rejection> {
        let Self { registry, subject, .. } = self;
        if let Some(holder) = registry.with_id(id, Some(&subject.context())).next() {
            if holder.content != content {
                return Err(Rejection::NotPermitted(format!("The id {id} belongs to another schema")));
            }
            content = holder.content.clone();
        }
        let number = number.map_or_else(|| self.next_number(), Ok)?;
        if registry.version(subject, number).is_some_and(|present| present.id != id) {
            return Err(self.not_permitted(&format!("has another schema as version {number}: delete it permanently")));
        }
        Ok(Version { subject: subject.clone(), number, id, deleted: false, content, unknown: Object::new() })
    }

    fn next_number(&self) -> Result<i32, Rejection> {
        let highest = self.registry.versions(&self.subject).next_back().map_or(0, |version| version.number);
        highest.checked_add(1).ok_or_else(|| self.not_permitted("has used up its version numbers"))
    }

    pub(super) fn look_up(&self, submission: &Submission, filter: Filter) -> Result<&'a Version, Rejection> {
        self.require_subject(filter)?;
        let passes = |version: &Version| filter.passes(version.deleted);
        let candidate = match self.candidate(submission, false) {
            Ok(candidate) => candidate,
            Err(rejection) => return self.verbatim(submission, &passes).ok_or(rejection),
        };
        (self.existing(&candidate, &|version| passes(version) && !version.deleted))
            .or_else(|| self.existing(&candidate, &|version| passes(version) && version.deleted))
            .ok_or(Rejection::NoSchema)
    }

    /// Without a `number` the level says which versions count, as for a registration.
    pub(super) fn test_compatibility(
        &self,
        submission: &Submission,
        number: Option<i32>,
    ) -> Result<Vec<String>, Rejection> {
        let version = number.and_then(|number| self.registry.version(&self.subject, number)).filter(|it| !it.deleted);
        if let (Some(number @ 1..), None) = (number, version) {
            return Err(Rejection::NoVersion(number));
        }
        let candidate = self.candidate(submission, false)?;
        match number {
            Some(_) => self.violations(&candidate, version.into_iter()),
            None => self.violations(&candidate, self.comparable(&candidate)),
        }
    }

    fn candidate(&self, submission: &Submission, importing: bool) -> Result<Candidate, Rejection> {
        let Self { registry, subject, .. } = self;
        let latest = registry.latest(subject).map(|version| &*version.content);
        let (format, text, references) = if submission.text.is_empty() {
            let latest = latest.filter(|_| self.may_see(subject)).ok_or(Rejection::EmptySchema)?;
            (latest.format().ok_or(Rejection::EmptySchema)?, &latest.text, &latest.references)
        } else {
            (submission.format, &submission.text, &submission.references)
        };
        let hidden = || Rejection::InvalidSchema("it depends on a schema that you may not read".into());
        let pin = |reference: &Reference| match self.target(reference) {
            Ok(target) => Ok(Reference { version: target.number, ..reference.clone() }),
            Err(_) if submission.text.is_empty() => Err(hidden()),
            Err(rejection) => Err(rejection),
        };
        let mut references = references.iter().map(pin).collect::<Result<Vec<_>, _>>()?;
        let normalize =
            submission.normalize || (!importing && registry.setting(subject, "normalize") == Some(&json!(true)));
        if normalize {
            references.sort();
            references.dedup();
        }
        let imports = registry.imports(subject, &references)?;
        if !imports.iter().all(|(_, import)| self.may_see(&import.subject)) {
            return Err(hidden());
        }
        let (schema, flaw) = self.parse_submitted(format, text, &imports)?;
        let text = match (normalize, importing && !is_base64(text)) {
            (true, _) => schema.normalized_text(),
            // The GUID depends on every byte.
            (false, true) => text.clone(),
            (false, false) => schema.canonical_text(),
        };
        if text.len() + imports.iter().map(|(_, import)| import.content.text.len()).sum::<usize>() > MAX_SCHEMA_BYTES {
            return Err(Rejection::InvalidSchema(format!(
                "as it would be stored, it has over {MAX_SCHEMA_BYTES} bytes"
            )));
        }
        let content =
            |contract| Arc::new(Content::new(format.name().into(), text.clone(), references.clone(), contract));
        let sent = content(submission.contract.clone());
        let inherited = sent.contract.or(latest.map_or(&Contract::default(), |latest| &latest.contract));
        let contract = if importing { sent.contract.clone() } else { registry.complete_contract(subject, inherited) };
        let complete = if contract == sent.contract { sent.clone() } else { content(contract) };
        Ok(Candidate { schema, flaw, normalize, normalized: OnceCell::new(), sent, complete })
    }

    fn parse_submitted(
        &self,
        format: Format,
        text: &str,
        imports: &Imports<'_>,
    ) -> Result<(Schema, Option<InvalidSchema>), InvalidSchema> {
        let checks = match self.registry.setting(&self.subject, "validateNewSchemas").and_then(Value::as_bool) {
            Some(true) => Checks::All,
            Some(false) => Checks::None,
            None => Checks::Names,
        };
        if text.len() > SMALL_TEXT_BYTES {
            self.registry.cache.make_space(text.len());
        }
        match parse(checks, format, text, imports) {
            Err(flaw) if format == Format::Avro => Ok((parse(Checks::None, format, text, imports)?, Some(flaw))),
            parsed => Ok((parsed?, None)),
        }
    }

    /// A hidden subject gets the same rejection as a missing one.
    fn target(&self, reference: &Reference) -> Result<&'a Version, Rejection> {
        let Reference { name, subject, version } = reference;
        let target = self.registry.version(&self.subject.resolve(subject), *version);
        target.filter(|target| self.may_see(&target.subject)).ok_or_else(|| {
            Rejection::InvalidSchema(format!(
                "the reference \"{name}\" names version {version} of subject '{subject}', which was not found"
            ))
        })
    }

    /// The newest version of the subject that is the same as the candidate.
    fn existing(&self, candidate: &Candidate, counts: &dyn Fn(&Version) -> bool) -> Option<&'a Version> {
        let Self { registry, subject, .. } = self;
        self.exactly(&candidate.complete, counts).or_else(|| self.exactly(&candidate.sent, counts)).or_else(|| {
            let mut bytes = 0;
            (registry.versions(subject).rev().filter(|version| counts(version)).take(MAX_RESPELLED_VERSIONS))
                .take_while(|version| {
                    bytes += registry.text_bytes(subject, &version.content.text, &version.content.references);
                    bytes <= MAX_RESPELLED_BYTES
                })
                .find(|version| self.is_respelling(candidate, version))
        })
    }

    fn exactly(&self, content: &Content, counts: &dyn Fn(&Version) -> bool) -> Option<&'a Version> {
        let alike = self.registry.with_hash(content.digest, Some(&self.subject));
        alike.filter(|version| counts(version) && *version.content == *content).last()
    }

    /// Finds a schema that another registry accepted and that this one cannot parse.
    fn verbatim(&self, submission: &Submission, counts: &dyn Fn(&Version) -> bool) -> Option<&'a Version> {
        let Submission { format, text, references, contract, .. } = submission.clone();
        let visible = references.iter().all(|reference| self.target(reference).is_ok());
        self.exactly(&Content::new(format.name().into(), text, references, contract), counts).filter(|_| visible)
    }

    /// Registries print a schema in different ways, and Karapace sorts the keys of JSON. A client
    /// must still find its schema after `_schemas` has moved here. Generated Avro classes have their
    /// references written out.
    fn is_respelling(&self, candidate: &Candidate, version: &Version) -> bool {
        let (stored, sent) = (&version.content, &candidate.sent);
        let sorted = |content: &Content| content.references.iter().cloned().collect::<BTreeSet<_>>();
        let is_avro = stored.format() == Some(Format::Avro);
        if stored.schema_type != sent.schema_type
            || ![sent, &candidate.complete].iter().any(|it| it.contract.finds(&stored.contract, version.number))
            || !(sorted(stored) == sorted(sent) || (is_avro && sent.references.is_empty()))
        {
            return false;
        }
        let compute = || {
            let schema = self.registry.parse_visible(version, |subject| self.may_see(subject)).ok()?;
            let normalized = identity(&schema);
            let has_sorted_keys = schema.format() == Format::Json && stored.text == normalized;
            let respelled = is_avro || has_sorted_keys || stored.text != schema.canonical_text();
            Some(Fingerprint { normalized: md5_of(&normalized), respelled })
        };
        // What references stand for depends on the context, and on the caller's permissions.
        let fingerprint =
            if stored.references.is_empty() { *stored.fingerprint.get_or_init(compute) } else { compute() };
        fingerprint.is_some_and(|Fingerprint { normalized, respelled }| {
            (respelled || candidate.normalize || (stored.text == sent.text && stored.references == sent.references))
                && normalized == *candidate.normalized.get_or_init(|| md5_of(&identity(&candidate.schema)))
        })
    }

    /// The live versions, newest first. `compatibilityGroup` names a property of the metadata, and
    /// limits them to those that have the candidate's value in it, or lack it too.
    fn comparable(&self, candidate: &Candidate) -> impl Iterator<Item = &'a Version> {
        let group = self.registry.setting(&self.subject, "compatibilityGroup").and_then(Value::as_str);
        let own = group.map(|group| (group, candidate.complete.contract.property(group)));
        (self.registry.live_versions(&self.subject).rev())
            .filter(move |it| own.is_none_or(|(group, value)| it.content.contract.property(group) == value))
    }

    /// The messages for the first of `earlier` that the candidate breaks.
    fn violations(
        &self,
        candidate: &Candidate,
        earlier: impl Iterator<Item = &'a Version>,
    ) -> Result<Vec<String>, Rejection> {
        if let Some(flaw) = &candidate.flaw {
            return Err(Rejection::InvalidSchema(format!("{flaw}. To accept it, set validateNewSchemas to false")));
        }
        let mut earlier = earlier.peekable();
        if self.registry.setting(&self.subject, "validateFields").is_some_and(|it| *it == true) {
            let messages = reservation_violations(candidate, earlier.peek().copied());
            if !messages.is_empty() {
                return Ok(messages);
            }
        }
        let level = self.registry.level(&self.subject);
        let is_lenient = self.registry.setting(&self.subject, "compatibilityPolicy").is_some_and(|it| it == "LENIENT");
        let mut bytes = 0;
        for version in earlier.take(level.reach()) {
            bytes += version.content.text.len() + candidate.sent.text.len();
            if bytes > MAX_COMPARED_BYTES {
                return Err(Rejection::InvalidSchema(format!(
                    "comparing it with all versions takes more than {MAX_COMPARED_BYTES} bytes of text. Delete old \
                     versions, or choose a level that is not transitive"
                )));
            }
            let old = self.registry.parse_visible(version, |subject| self.may_see(subject)).map_err(|reason| {
                Rejection::InvalidSchema(format!(
                    "it cannot be compared with version {}, which does not parse ({reason}). Delete that version, or \
                     set the subject's level to NONE",
                    version.number
                ))
            })?;
            let violations = level.check_with_policy(&candidate.schema, &[(version.number, &old)], is_lenient);
            if !violations.is_empty() {
                let more =
                    (violations.len() > MAX_MESSAGES).then(|| format!("and {} more", violations.len() - MAX_MESSAGES));
                return Ok(violations.iter().take(MAX_MESSAGES).map(ToString::to_string).chain(more).collect());
            }
        }
        Ok(Vec::new())
    }
}

/// A schema must not have the fields that its metadata reserves, and must keep the reservations of the previous version.
fn reservation_violations(candidate: &Candidate, previous: Option<&Version>) -> Vec<String> {
    let reserved = candidate.complete.contract.reserved_fields();
    let earlier = previous.map(|it| it.content.contract.reserved_fields()).unwrap_or_default();
    let used = reserved.iter().filter(|name| candidate.schema.has_field(name));
    (used.map(|name| format!("the field {name}, which is listed in confluent:reserved")))
        .chain(earlier.difference(&reserved).map(|name| format!("removing {name} from confluent:reserved")))
        .take(MAX_MESSAGES)
        .collect()
}

/// Protobuf has its tags in options such as `(confluent.field_meta)`.
fn may_have_tags(Content { text, .. }: &Content) -> bool {
    text.contains("confluent:tags") || (text.contains("_meta)") && text.contains("tags"))
}

fn identity(schema: &Schema) -> String {
    if let Schema::Avro(schema) = schema { schema.identity() } else { schema.normalized_text() }
}

/// Protobuf can arrive as a descriptor in base64, but is always stored as text.
fn is_base64(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\r\n".contains(&byte))
}
