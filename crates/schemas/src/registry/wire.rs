//! The wire format of schema IDs in records, and the subjects to which their schemas belong.

use std::borrow::Cow;
use std::fmt;

use raftsman_types::SubjectNameStrategy;

use super::{Guid, Registry, Subject, Version};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    /// The header that can name this part's schema. If a record has several, the last one counts.
    pub fn header(self) -> &'static str {
        match self {
            Self::Key => "__key_schema_id",
            Self::Value => "__value_schema_id",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    /// Counts per context.
    Id(i32),
    Guid(Guid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Id(id) => id.fmt(f),
            Self::Guid(guid) => guid.fmt(f),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unframed {
    #[error("it does not begin with byte 0 and a 4-byte schema ID, and no header names its schema")]
    NoPrefix,
    #[error("the header that names its schema holds neither byte 1 and a GUID, nor byte 0 and an id")]
    BadHeader,
}

/// A key or value that names its schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Framed<'a> {
    pub id: SchemaId,
    /// Protobuf's message indexes follow the id, also where that is in a header.
    rest_of_header: &'a [u8],
    data: &'a [u8],
}

impl<'a> Framed<'a> {
    /// `header` is the value of [`Part::header`], and wins over a prefix. Allocates nothing.
    pub fn find(data: &'a [u8], header: Option<&'a [u8]>) -> Result<Self, Unframed> {
        let id = |bytes: &'a [u8]| {
            let (id, rest) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
            Some((SchemaId::Id(i32::from_be_bytes(*id)), rest))
        };
        let guid = |bytes: &'a [u8]| {
            let (guid, rest) = bytes.strip_prefix(&[1])?.split_first_chunk()?;
            Some((SchemaId::Guid(Guid(*guid)), rest))
        };
        match header {
            None => id(data).map(|(id, data)| Self { id, rest_of_header: &[], data }).ok_or(Unframed::NoPrefix),
            Some(header) => (guid(header).or_else(|| id(header)))
                .map(|(id, rest_of_header)| Self { id, rest_of_header, data })
                .ok_or(Unframed::BadHeader),
        }
    }

    /// The bytes of the [`payload`](Self::payload), without a copy.
    pub fn bytes(&self) -> impl Iterator<Item = u8> {
        self.rest_of_header.iter().chain(self.data).copied()
    }

    /// What the methods of [`Schema`](crate::Schema) take.
    pub fn payload(&self) -> Cow<'a, [u8]> {
        if self.rest_of_header.is_empty() { self.data.into() } else { [self.rest_of_header, self.data].concat().into() }
    }
}

/// Makes a key or value of what [`Schema::encode`](crate::Schema::encode) returns.
pub fn frame(id: i32, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), payload].concat()
}

impl Subject {
    /// The subject of a record's key or value, or `None` if the strategy needs a record name and
    /// there is none. `record_name` is called only if it is needed.
    pub fn of_record(
        strategy: SubjectNameStrategy,
        topic: &str,
        part: Part,
        record_name: impl FnOnce() -> Option<String>,
    ) -> Option<Subject> {
        Some(Subject::new(&match (strategy, part) {
            (SubjectNameStrategy::TopicName, Part::Key) => format!("{topic}-key"),
            (SubjectNameStrategy::TopicName, Part::Value) => format!("{topic}-value"),
            (SubjectNameStrategy::RecordName, _) => record_name()?,
            (SubjectNameStrategy::TopicRecordName, _) => format!("{topic}-{}", record_name()?),
        }))
    }
}

impl Registry {
    /// `scope` is a subject, a context, or `None` for all contexts.
    fn uses<'a>(&'a self, id: SchemaId, scope: Option<&Subject>) -> impl Iterator<Item = &'a Version> + use<'a> {
        let (by_id, by_guid) = match id {
            SchemaId::Id(id) => (Some(self.with_id(id, scope)), None),
            SchemaId::Guid(guid) => (None, Some(self.with_hash(guid, scope).filter(move |it| it.content.guid == guid))),
        };
        by_id.into_iter().flatten().chain(by_guid.into_iter().flatten())
    }

    /// Whether the subject, or the one that it is an alias of, has a version with this schema.
    /// Soft-deleted versions count, because consumers can still read them. It costs two searches
    /// in a tree and takes no lock.
    pub fn is_registered(&self, id: SchemaId, subject: &Subject) -> bool {
        !subject.is_context() && self.uses(id, Some(&self.follow_alias(subject))).next().is_some()
    }

    /// Finds the schema that a record names, among the subjects that pass `may_see`.
    ///
    /// `near` is the subject that the record's topic suggests, or the default. An id is looked up
    /// under that subject, then under its name in other contexts unless it names one, then in its
    /// whole context.
    pub fn find(&self, id: SchemaId, near: &Subject, may_see: impl Fn(&Subject) -> bool) -> Option<&Version> {
        let visible = |version: &&Version| may_see(&version.subject);
        if matches!(id, SchemaId::Guid(_)) {
            return self.uses(id, None).find(visible);
        }
        let near = self.follow_alias(near);
        let under_name_elsewhere = || {
            let searches = near.in_default_context() && !near.is_context();
            searches.then(|| self.uses(id, None).filter(|it| it.subject.name() == near.name()).find(visible))?
        };
        (self.uses(id, Some(&near)).find(visible))
            .or_else(under_name_elsewhere)
            .or_else(|| self.uses(id, Some(&near.context())).find(visible))
    }

    /// For a subject of the default context, the subjects of the same name in the other contexts.
    pub(super) fn in_other_contexts(&self, subject: &Subject) -> impl Iterator<Item = Subject> {
        let contexts = self.contexts.iter().filter(|it| subject.in_default_context() && !it.in_default_context());
        contexts.map(|context| context.resolve(subject.name())).filter(|it| self.versions(it).next().is_some())
    }

    /// Whether [`find`](Self::find) has to guess the context, because `near` does not have the id.
    /// A state that is behind may then find another schema than the leader's.
    pub fn guesses_context(&self, id: SchemaId, near: &Subject) -> bool {
        matches!(id, SchemaId::Id(_))
            && !near.is_context()
            && near.in_default_context()
            && !self.is_registered(id, near)
    }
}
