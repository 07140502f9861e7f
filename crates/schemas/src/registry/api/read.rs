//! The requests that only read.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::body::INHERITED_SETTINGS;
use super::request::{Filter, Page, Read, TextFormat, View};
use super::response::{Rejection, Reply};
use super::{Call, Response, ok};
use crate::registry::wire::SchemaId;
use crate::registry::{Guid, Object, Subject, Version, object};
use crate::{Format, Schema};

const MAX_LIST_BYTES: usize = 64 << 20;

impl<'a> Call<'a> {
    pub(super) fn read(&self, read: &Read) -> Reply {
        let Self { registry, subject, .. } = self;
        match *read {
            Read::Constant(ref body) => ok(body.clone()),
            Read::Contexts { ref prefix, page } => {
                list(self.contexts().into_iter().filter(|it| it.starts_with(prefix)), page)
            }
            Read::Subjects { all_contexts, filter, page } => {
                let subjects = self.subjects(all_contexts).filter(|it| filter.passes(registry.latest(it).is_none()));
                list(subjects.map(Subject::as_str), page)
            }
            Read::Schemas { all_contexts, latest_only, filter, page } => {
                self.schemas(all_contexts, latest_only, filter, page)
            }
            Read::ById { id, view, with_max_id, with_subjects } => {
                let version = self.find(SchemaId::Id(id))?;
                let subjects = with_subjects.then(|| self.subjects_of(version, Filter::Live));
                let max_id = with_max_id.then(|| registry.highest_id(&version.subject));
                self.show(version, view, object([("maxId", max_id.into()), ("subjects", subjects.into())]))
            }
            Read::SubjectsOfId { id, filter, page } => {
                list(self.subjects_of(self.find(SchemaId::Id(id))?, filter), page)
            }
            Read::VersionsOfId { id, filter, page } => {
                let uses = self.uses(self.find(SchemaId::Id(id))?, filter);
                list(uses.map(|it| json!({"subject": it.subject.as_str(), "version": it.number})), page)
            }
            Read::ByGuid { guid, view } => {
                self.show(self.find(SchemaId::Guid(guid))?, view, object([("guid", guid.to_string().into())]))
            }
            Read::IdsOfGuid { guid } => self.ids_of(guid),
            Read::Versions { deleted_as_negative, filter, page } => {
                self.require_subject(filter)?;
                let number = |it: &Version| if it.deleted && deleted_as_negative { -it.number } else { it.number };
                list(registry.versions(subject).filter(|it| filter.passes(it.deleted)).map(number), page)
            }
            Read::Version { number, filter, view } => {
                self.show_with_guid(self.in_any_context(|call| call.version(number, filter))?, view)
            }
            Read::ReferencedBy { filter, number, page } => {
                let referrers = registry.referring_to(self.version(number, Filter::All)?);
                list(self.visible_ids(referrers.filter(|it| filter.passes(it.deleted))), page)
            }
            Read::LatestWith { ref properties, filter, view } => {
                let has = |it: &Version| properties.iter().all(|(k, v)| it.content.contract.property(k) == Some(v));
                self.show_with_guid(self.latest_with(has, filter)?, view)
            }
            Read::Lookup { ref submission, filter, view } => {
                self.show_version(self.in_any_context(|call| call.look_up(submission, filter))?, view)
            }
            Read::Compatibility { ref submission, number, verbose } => {
                let messages = self.test_compatibility(submission, number)?;
                ok(object([
                    ("is_compatible", messages.is_empty().into()),
                    ("messages", verbose.then_some(messages).into()),
                ]))
            }
            Read::Config { inherited } => {
                if !inherited && !self.is_about_registry() && !registry.configs.contains_key(subject) {
                    return Err(Rejection::NoConfig(subject.clone()));
                }
                ok(self.config(inherited || self.is_about_registry()))
            }
            Read::Mode { inherited } => {
                let mode = (inherited || self.is_about_registry()).then(|| registry.mode(subject));
                let mode = mode.or(registry.own_mode(subject)).ok_or_else(|| Rejection::NoMode(subject.clone()))?;
                ok(json!({"mode": mode.name()}))
            }
        }
    }

    fn latest_with(&self, has: impl Fn(&Version) -> bool, filter: Filter) -> Result<&'a Version, Rejection> {
        self.require_subject(filter)?;
        self.registry
            .versions(&self.subject)
            .rfind(|it| filter.passes(it.deleted) && has(it))
            .ok_or(Rejection::NoSchema)
    }

    /// If the default context has no match, the first other context with a match counts, as in Confluent's registry.
    fn in_any_context(&self, find: impl Fn(&Self) -> Result<&'a Version, Rejection>) -> Result<&'a Version, Rejection> {
        find(self).or_else(|rejection| {
            let mut others = self.registry.in_other_contexts(&self.subject).filter(|it| self.may_see(it));
            others.find_map(|subject| find(&Call { subject, ..*self }).ok()).ok_or(rejection)
        })
    }

    /// confluent-kafka for Python needs the GUID, but asks for extended fields only in requests with a body.
    fn show_with_guid(&self, version: &Version, view: View) -> Reply {
        let mut fields = position(version);
        fields.insert("guid".to_owned(), version.content.guid.to_string().into());
        self.show(version, view, fields)
    }

    pub(super) fn is_about_registry(&self) -> bool {
        self.subject.as_str().is_empty()
    }

    fn contexts(&self) -> BTreeSet<&'a str> {
        let mut names = BTreeSet::from(["."]);
        for subject in self.registry.contexts.iter().chain(self.registry.subjects_from(&Subject::default())) {
            if !names.contains(subject.context_name()) && self.may_see(subject) {
                names.insert(subject.context_name());
            }
        }
        names
    }

    /// The visible subjects that begin with the request's subject.
    fn subjects(&self, all_contexts: bool) -> impl Iterator<Item = &'a Subject> {
        let prefix = &self.subject;
        let matches = move |subject: &Subject| subject.name().starts_with(prefix.name());
        (self.registry.subjects_from(prefix))
            .take_while(move |subject| all_contexts || (subject.shares_context(prefix) && matches(subject)))
            .filter(move |subject| matches(subject) && self.may_see(subject))
    }

    fn schemas(&self, all_contexts: bool, latest_only: bool, filter: Filter, page: Page) -> Reply {
        let versions = self.subjects(all_contexts).flat_map(|subject| {
            let mut versions = self.registry.versions(subject).filter(move |it| filter.passes(it.deleted));
            let latest = if latest_only { versions.next_back() } else { None };
            versions.take_while(move |_| !latest_only).chain(latest)
        });
        let shown = versions.skip(page.offset).map(|version| self.fields(version, position(version)));
        list(shown, Page { offset: 0, ..page })
    }

    fn find(&self, id: SchemaId) -> Result<&'a Version, Rejection> {
        let found = self.registry.find(id, &self.subject, |subject| self.may_see(subject));
        found.ok_or_else(|| Rejection::NoSchemaWithId(id.to_string()))
    }

    /// The visible versions that have the same id.
    fn uses(&self, version: &Version, filter: Filter) -> impl Iterator<Item = &'a Version> {
        let uses = self.registry.with_id(version.id, Some(&version.subject.context()));
        uses.filter(move |it| filter.passes(it.deleted) && self.may_see(&it.subject))
    }

    fn subjects_of(&self, version: &Version, filter: Filter) -> Vec<&'a str> {
        let mut subjects: Vec<_> = self.uses(version, filter).map(|it| it.subject.as_str()).collect();
        subjects.dedup();
        subjects
    }

    fn ids_of(&self, guid: Guid) -> Reply {
        self.find(SchemaId::Guid(guid))?;
        let uses =
            self.registry.with_hash(guid, None).filter(|it| it.content.guid == guid && self.may_see(&it.subject));
        let ids: BTreeSet<_> = uses.map(|it| (it.subject.context_name(), it.id)).collect();
        ok(ids.into_iter().map(|(context, id)| json!({"context": context, "id": id})).collect::<Value>())
    }

    pub(super) fn visible_ids(&self, versions: impl Iterator<Item = &'a Version>) -> BTreeSet<i32> {
        versions.filter(|it| self.may_see(&it.subject)).map(|it| it.id).collect()
    }

    pub(super) fn require_subject(&self, filter: Filter) -> Result<(), Rejection> {
        let exists = self.registry.versions(&self.subject).rev().any(|it| filter != Filter::Live || !it.deleted);
        if exists { Ok(()) } else { Err(Rejection::NoSubject(self.subject.clone())) }
    }

    pub(super) fn version(&self, number: i32, filter: Filter) -> Result<&'a Version, Rejection> {
        self.require_subject(filter)?;
        let passes = |version: &&Version| filter.passes(version.deleted);
        let found = match number {
            -1 => self.registry.versions(&self.subject).rfind(passes),
            _ => self.registry.version(&self.subject, number).filter(passes),
        };
        found.ok_or(Rejection::NoVersion(number))
    }

    /// The schema's fields beside those in `fields`. References to hidden subjects are left out.
    fn fields(&self, version: &Version, mut fields: Object) -> Object {
        let content = &version.content;
        fields.extend(content.to_json(|reference| self.may_see(&version.subject.resolve(&reference.subject))));
        if self.extended {
            let (guid, schema_type) = (content.guid.to_string(), content.schema_type.as_str());
            fields.extend(object([("guid", guid.into()), ("schemaType", schema_type.into())]));
        }
        fields
    }

    pub(super) fn show_version(&self, version: &Version, view: View) -> Reply {
        self.show(version, view, position(version))
    }

    fn show(&self, version: &Version, view: View, fields: Object) -> Reply {
        if !version.content.references.iter().all(|it| self.may_see(&version.subject.resolve(&it.subject))) {
            return Err(Rejection::HiddenReference);
        }
        let formatted = self.formatted(version, view)?;
        if view.text_only {
            return Ok(Response { status: 200, body: formatted.unwrap_or_else(|| version.content.text.clone()) });
        }
        let mut fields = self.fields(version, fields);
        fields.extend(object([("schema", formatted.into())]));
        if let Some(Value::Array(shown)) = fields.get_mut("references").filter(|_| view.qualifies_references) {
            for (shown, reference) in shown.iter_mut().zip(&version.content.references) {
                shown["subject"] = version.subject.resolve(&reference.subject).as_str().into();
            }
        }
        ok(fields)
    }

    /// `None` stands for the stored text.
    fn formatted(&self, version: &Version, view: View) -> Result<Option<String>, Rejection> {
        let schema = match (view.format, version.content.format()) {
            (Some(TextFormat::Resolved), Some(Format::Avro)) => {
                self.registry.parse_visible(version, |it| self.may_see(it))?
            }
            (Some(TextFormat::Serialized | TextFormat::IgnoreExtensions), Some(Format::Protobuf)) => {
                self.registry.parse(version)?
            }
            _ => return Ok(None),
        };
        Ok(match (&*schema, view.format) {
            (Schema::Avro(schema), _) => Some(schema.resolved_text()?),
            (Schema::Protobuf(schema), Some(TextFormat::Serialized)) => Some(schema.serialized()),
            (Schema::Protobuf(schema), _) => Some(schema.text_without_extensions()),
            (Schema::Json(_), _) => None,
        })
    }

    /// It always has the level that is in force, because clients fail without one.
    pub(super) fn config(&self, inherited: bool) -> Object {
        let Self { registry, subject, .. } = self;
        let alias = registry.own_setting(subject, "alias").and_then(Value::as_str);
        let mut config = object([
            ("compatibilityLevel", registry.level(subject).name().into()),
            ("alias", alias.filter(|alias| self.may_see(&subject.resolve(alias))).into()),
        ]);
        for name in INHERITED_SETTINGS {
            let value = if inherited { registry.setting(subject, name) } else { registry.own_setting(subject, name) };
            config.extend(value.map(|value| (name.to_owned(), value.clone())));
        }
        config
    }
}

fn position(version: &Version) -> Object {
    object([
        ("subject", version.subject.as_str().into()),
        ("version", version.number.into()),
        ("id", version.id.into()),
        ("deleted", version.deleted.then_some(true).into()),
    ])
}

fn list(items: impl IntoIterator<Item = impl Into<Value>>, page: Page) -> Reply {
    let mut body = String::from("[");
    for (index, item) in items.into_iter().skip(page.offset).take(page.limit).enumerate() {
        if body.len() > MAX_LIST_BYTES {
            return Err(Rejection::BadRequest(format!(
                "The list has more than {MAX_LIST_BYTES} bytes. Ask for it in pages, with offset and limit={index}"
            )));
        }
        let item = item.into().to_string();
        // Doubling would take twice the limit.
        if body.capacity() < body.len() + item.len() + 2 {
            body.reserve_exact(body.len() / 8 + item.len() + 2);
        }
        body.extend([if index == 0 { "" } else { "," }, &item]);
    }
    body.push(']');
    Ok(Response { status: 200, body })
}
