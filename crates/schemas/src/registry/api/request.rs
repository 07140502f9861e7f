//! Requests, and what a driver has to know of each.

use super::body::Submission;
use crate::registry::parsing::SMALL_TEXT_BYTES;
use crate::registry::settings::Mode;
use crate::registry::wire::SchemaId;
use crate::registry::{Guid, Object, Registry, Subject};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    Read,
    Write,
    Delete,
    ReadSettings,
    ChangeSettings,
}

#[derive(Debug, Clone)]
pub struct Request {
    /// The subject or context that it is about. For an id it only says where to look.
    pub(super) subject: Subject,
    pub(super) operation: Operation,
    pub(super) extended: bool,
}

#[derive(Debug, Clone)]
pub(super) enum Operation {
    Read(Read),
    Change(Change),
}

/// A version `number` of -1 is the latest.
#[derive(Debug, Clone)]
pub(super) enum Read {
    /// A body that does not depend on the state.
    Constant(serde_json::Value),
    Contexts {
        prefix: String,
        page: Page,
    },
    Subjects {
        all_contexts: bool,
        filter: Filter,
        page: Page,
    },
    Schemas {
        all_contexts: bool,
        latest_only: bool,
        filter: Filter,
        page: Page,
    },
    ById {
        id: i32,
        view: View,
        with_max_id: bool,
        with_subjects: bool,
    },
    SubjectsOfId {
        id: i32,
        filter: Filter,
        page: Page,
    },
    VersionsOfId {
        id: i32,
        filter: Filter,
        page: Page,
    },
    ByGuid {
        guid: Guid,
        view: View,
    },
    IdsOfGuid {
        guid: Guid,
    },
    Versions {
        deleted_as_negative: bool,
        filter: Filter,
        page: Page,
    },
    Version {
        number: i32,
        filter: Filter,
        view: View,
    },
    ReferencedBy {
        filter: Filter,
        number: i32,
        page: Page,
    },
    LatestWith {
        properties: Vec<(String, String)>,
        filter: Filter,
        view: View,
    },
    Lookup {
        submission: Box<Submission>,
        filter: Filter,
        view: View,
    },
    Compatibility {
        submission: Box<Submission>,
        number: Option<i32>,
        verbose: bool,
    },
    Config {
        inherited: bool,
    },
    Mode {
        inherited: bool,
    },
}

#[derive(Debug, Clone)]
pub(super) enum Change {
    Register(Box<Submission>, View),
    DeleteSubject {
        permanent: bool,
    },
    DeleteVersion {
        number: i32,
        permanent: bool,
    },
    DeleteContext,
    /// The fields as the record names them. Null removes one.
    SetConfig(Object),
    DeleteConfig,
    SetMode {
        mode: Mode,
        force: bool,
    },
    DeleteMode,
}

/// Whether soft-deleted subjects and versions count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Filter {
    Live,
    All,
    Deleted,
}

impl Filter {
    pub fn passes(self, deleted: bool) -> bool {
        self == Self::All || deleted == (self == Self::Deleted)
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Page {
    pub offset: usize,
    pub limit: usize,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct View {
    /// The schema's text alone, with no JSON around it.
    pub text_only: bool,
    pub format: Option<TextFormat>,
    /// Whether the subjects of references include their context.
    pub qualifies_references: bool,
}

/// Each applies to one type of schema. Clients ask for it before they know the type.
#[derive(Debug, Clone, Copy)]
pub(super) enum TextFormat {
    /// Avro with its references written out.
    Resolved,
    /// Protobuf as a `FileDescriptorProto` in base64.
    Serialized,
    /// Protobuf without extensions and custom options.
    IgnoreExtensions,
}

impl Request {
    /// Adds the fields that older clients fail on: `guid`, the `schemaType` of Avro, and all but
    /// the id in the response to a registration.
    pub fn with_extended_fields(self, extended: bool) -> Self {
        Self { extended, ..self }
    }

    /// Whether it is for [`decide`](super::decide) on the leader.
    pub fn writes(&self) -> bool {
        matches!(self.operation, Operation::Change(_))
    }

    /// Whether the state must first catch up with the leader. Other requests can be served from
    /// any state, unless [the response](super::Response::needs_fresh_state) says otherwise.
    pub fn needs_fresh_state(&self) -> bool {
        match &self.operation {
            Operation::Read(Read::Constant(_) | Read::ByGuid { .. }) => false,
            Operation::Read(Read::ById { with_max_id, with_subjects, .. }) => *with_max_id || *with_subjects,
            Operation::Read(Read::Version { number, .. }) => *number == -1,
            Operation::Read(Read::Lookup { submission, .. }) => !submission.references.is_empty(),
            _ => true,
        }
    }

    /// Whether it asks for an id whose [context is a guess](Registry::guesses_context), or may get the schema of a
    /// subject in another context.
    pub fn guesses_context(&self, registry: &Registry) -> bool {
        let has_namesake = || registry.in_other_contexts(&self.subject).next().is_some();
        match self.operation {
            Operation::Read(Read::ById { id, .. }) => registry.guesses_context(SchemaId::Id(id), &self.subject),
            Operation::Read(Read::Version { number, .. }) => {
                registry.version(&self.subject, number).is_none() && has_namesake()
            }
            Operation::Read(Read::Lookup { .. }) => has_namesake(),
            _ => false,
        }
    }

    /// For a lookup by id or GUID, a subject that has the schema: one that passes `may_see` if there
    /// is any.
    pub fn subject_of_id<'a>(&self, registry: &'a Registry, may_see: impl Fn(&Subject) -> bool) -> Option<&'a Subject> {
        let id = match self.operation {
            Operation::Read(Read::ById { id, .. } | Read::SubjectsOfId { id, .. } | Read::VersionsOfId { id, .. }) => {
                SchemaId::Id(id)
            }
            Operation::Read(Read::ByGuid { guid, .. } | Read::IdsOfGuid { guid }) => SchemaId::Guid(guid),
            _ => return None,
        };
        let version = registry.find(id, &self.subject, may_see).or_else(|| registry.find(id, &self.subject, |_| true));
        version.map(|version| &version.subject)
    }

    /// Whether it can take long, because it parses or compares schemas.
    pub fn parses(&self) -> bool {
        match &self.operation {
            Operation::Read(
                Read::ById { view, .. }
                | Read::ByGuid { view, .. }
                | Read::Version { view, .. }
                | Read::LatestWith { view, .. },
            ) => view.format.is_some(),
            Operation::Read(Read::Lookup { .. } | Read::Compatibility { .. })
            | Operation::Change(Change::Register(..)) => true,
            _ => false,
        }
    }

    /// Whether it may parse a schema that [is large](Registry::is_large).
    pub fn is_large(&self, registry: &Registry) -> bool {
        if !self.parses() {
            return false;
        }
        let subject = registry.follow_alias(self.subject_of_id(registry, |_| true).unwrap_or(&self.subject));
        if let Operation::Read(Read::Lookup { submission, .. } | Read::Compatibility { submission, .. })
        | Operation::Change(Change::Register(submission, _)) = &self.operation
            && registry.text_bytes(&subject, &submission.text, &submission.references) > SMALL_TEXT_BYTES
        {
            return true;
        }
        registry.versions(&subject).any(|version| registry.is_large(version))
    }

    /// The right that it needs, on a subject or with `None` on the registry as a whole. `response`
    /// and `decide` check it. Lists and lookups by id need none, and leave out hidden subjects.
    pub fn right(&self) -> Option<(Right, Option<&str>)> {
        let right = match &self.operation {
            Operation::Read(read) => match read {
                Read::Constant(_)
                | Read::Contexts { .. }
                | Read::Subjects { .. }
                | Read::Schemas { .. }
                | Read::ById { .. }
                | Read::SubjectsOfId { .. }
                | Read::VersionsOfId { .. }
                | Read::ByGuid { .. }
                | Read::IdsOfGuid { .. } => return None,
                Read::Versions { .. }
                | Read::Version { .. }
                | Read::ReferencedBy { .. }
                | Read::LatestWith { .. }
                | Read::Lookup { .. }
                | Read::Compatibility { .. } => Right::Read,
                Read::Config { .. } | Read::Mode { .. } => Right::ReadSettings,
            },
            Operation::Change(change) => match change {
                Change::Register(..) => Right::Write,
                Change::DeleteSubject { .. } | Change::DeleteVersion { .. } | Change::DeleteContext => Right::Delete,
                Change::SetConfig(_) | Change::DeleteConfig | Change::SetMode { .. } | Change::DeleteMode => {
                    Right::ChangeSettings
                }
            },
        };
        Some((right, (!self.subject.is_context()).then(|| self.subject.as_str())))
    }
}
