//! The table of paths.

use serde_json::json;

use super::request::{Change, Operation, Read};
use super::response::Rejection;
use super::url::{Query, segments};
use super::{Request, Response, body};
use crate::Format;
use crate::registry::{Guid, Subject};

const ALL_CONTEXTS: &str = ":*:";

type Routed = Result<(Subject, Operation), Rejection>;

impl Request {
    /// `path` and `query` are as they stand in the URL, still encoded and without the `?`.
    /// `cluster_id` is the response to `/v1/metadata/id`. An error is final: it depends on no state.
    pub fn parse(method: &str, path: &str, query: &str, body: &[u8], cluster_id: &str) -> Result<Self, Response> {
        let segments = segments(path)?;
        let segments: Vec<_> = segments.iter().map(String::as_str).collect();
        let (context, segments) = match &segments[..] {
            ["contexts", context, rest @ ..] if !rest.is_empty() => (Some(Subject::of_context(context)), rest),
            all => (None, all),
        };
        let route = |method: &str, body: &[u8]| {
            Router { method, context: context.clone(), query: Query::parse(query)?, body, cluster_id }.route(segments)
        };
        let is_known = |method| !matches!(route(method, b""), Err(Rejection::NoSuchPath));
        match route(method, body) {
            Ok((subject, operation)) => Ok(Self { subject, operation, extended: false }),
            Err(Rejection::NoSuchPath) if ["GET", "POST", "DELETE"].into_iter().any(is_known) => {
                Err(Rejection::WrongMethod.into())
            }
            Err(rejection) => Err(rejection.into()),
        }
    }
}

struct Router<'a> {
    method: &'a str,
    /// The context of a path that begins with `/contexts/C`.
    context: Option<Subject>,
    query: Query,
    body: &'a [u8],
    cluster_id: &'a str,
}

impl Router<'_> {
    fn route(&self, path: &[&str]) -> Routed {
        let Self { method, query, .. } = self;
        let read = |subject, read| Ok((subject, Operation::Read(read)));
        let constant = |body| read(Subject::default(), Read::Constant(body));
        match (*method, path) {
            ("GET" | "POST", []) => constant(json!({})),
            ("GET", ["schemas", "types"]) => constant(Format::ALL.into_iter().map(Format::name).collect()),
            ("GET", ["v1", "metadata", "id"]) => {
                let clusters = json!({"kafka-cluster": self.cluster_id, "schema-registry-cluster": "schema-registry"});
                constant(json!({"scope": {"path": [], "clusters": clusters}}))
            }
            ("GET", ["v1", "metadata", "version"]) => {
                constant(json!({"version": env!("CARGO_PKG_VERSION"), "commitId": ""}))
            }
            ("GET", ["contexts"]) => {
                let prefix = query.get("contextPrefix").unwrap_or_default().to_owned();
                read(Subject::default(), Read::Contexts { prefix, page: query.page()? })
            }
            ("DELETE", ["contexts", name]) => Ok((Subject::of_context(name), Operation::Change(Change::DeleteContext))),
            ("GET", ["subjects"]) => {
                let (prefix, all_contexts) = self.prefix();
                read(prefix, Read::Subjects { all_contexts, filter: query.filter(), page: query.page()? })
            }
            ("GET", ["schemas"]) => {
                query.reject_unsupported(&["aliases", "ruleType", "resourceType", "associationType", "lifecycle"])?;
                let ((prefix, all_contexts), latest_only) = (self.prefix(), query.flag("latestOnly"));
                read(prefix, Read::Schemas { all_contexts, latest_only, filter: query.filter(), page: query.page()? })
            }
            ("GET", ["schemas", rest @ ..]) => {
                read(self.scope(query.get("subject").unwrap_or_default()), self.by_id(rest)?)
            }
            (_, ["subjects", subject, rest @ ..]) => self.about(subject, self.in_subject(rest)?),
            ("POST", ["compatibility", "subjects", subject, "versions", number @ ..]) if number.len() <= 1 => {
                let number = number.first().map(|number| version(number)).transpose()?;
                let (submission, verbose) = (self.submission()?, query.flag("verbose"));
                self.about(subject, Operation::Read(Read::Compatibility { submission, number, verbose }))
            }
            (_, [kind]) => Ok((self.scope(""), self.settings(kind)?)),
            (_, [kind, scope]) => Ok((self.scope(scope), self.settings(kind)?)),
            _ => Err(Rejection::NoSuchPath),
        }
    }

    fn scope(&self, text: &str) -> Subject {
        self.context.as_ref().map_or_else(|| Subject::new(text), |context| context.resolve(text))
    }

    fn about(&self, subject: &str, operation: Operation) -> Routed {
        let subject = self.scope(subject);
        if subject.is_context() {
            return Err(Rejection::InvalidSubject("it has a context, but no name".into()));
        }
        Ok((subject, operation))
    }

    /// What the listed subjects begin with, and whether they may lie in any context. Python's
    /// client sends the prefix as `subject`.
    fn prefix(&self) -> (Subject, bool) {
        let prefix = self.query.get("subjectPrefix").or(self.query.get("subject")).unwrap_or(ALL_CONTEXTS);
        match prefix.strip_prefix(ALL_CONTEXTS) {
            Some(name) => (self.scope(name), self.context.is_none()),
            None => (self.scope(prefix), false),
        }
    }

    fn submission(&self) -> Result<Box<body::Submission>, Rejection> {
        body::submission(self.body, self.query.flag("normalize"), self.query.flag("force"))
    }

    fn by_id(&self, path: &[&str]) -> Result<Read, Rejection> {
        let query = &self.query;
        let id = |text: &str| text.parse::<i32>().map_err(|_| Rejection::NoSuchPath);
        let guid = |text: &str| Guid::parse(text).ok_or_else(|| Rejection::NoSchemaWithId(text.to_owned()));
        Ok(match path {
            ["ids", text] | ["ids", text, "schema"] => Read::ById {
                id: id(text)?,
                view: query.view(path.len() == 3)?,
                with_max_id: query.flag("fetchMaxId"),
                with_subjects: query.flag("includeSubjects"),
            },
            ["ids", text, "subjects"] => {
                Read::SubjectsOfId { id: id(text)?, filter: query.filter(), page: query.page()? }
            }
            ["ids", text, "versions"] => {
                Read::VersionsOfId { id: id(text)?, filter: query.filter(), page: query.page()? }
            }
            ["guids", text] => Read::ByGuid { guid: guid(text)?, view: query.view(false)? },
            ["guids", text, "ids"] => Read::IdsOfGuid { guid: guid(text)? },
            _ => return Err(Rejection::NoSuchPath),
        })
    }

    fn in_subject(&self, path: &[&str]) -> Result<Operation, Rejection> {
        let query = &self.query;
        let (filter, view, permanent) = (query.filter(), query.view(path.len() == 3)?, query.flag("permanent"));
        let change = |change| Ok(Operation::Change(change));
        Ok(Operation::Read(match (self.method, path) {
            ("POST", ["versions"]) => {
                return change(Change::Register(self.submission()?, view));
            }
            ("DELETE", []) => return change(Change::DeleteSubject { permanent }),
            ("DELETE", ["versions", text]) => {
                return change(Change::DeleteVersion { number: version(text)?, permanent });
            }
            ("POST", []) => Read::Lookup { submission: self.submission()?, filter, view },
            ("GET", ["versions"]) => {
                Read::Versions { deleted_as_negative: query.flag("deletedAsNegative"), filter, page: query.page()? }
            }
            ("GET", ["versions", text] | ["versions", text, "schema"]) => {
                Read::Version { number: version(text)?, filter, view }
            }
            ("GET", ["versions", text, "referencedby"]) => {
                Read::ReferencedBy { filter, number: version(text)?, page: query.page()? }
            }
            ("GET", ["metadata"]) => {
                let pairs = query.all("key").zip(query.all("value"));
                Read::LatestWith { properties: pairs.map(|(k, v)| (k.into(), v.into())).collect(), filter, view }
            }
            _ => return Err(Rejection::NoSuchPath),
        }))
    }

    fn settings(&self, kind: &str) -> Result<Operation, Rejection> {
        self.query.reject_unsupported(&["recursive"])?;
        let (inherited, force) = (self.query.flag("defaultToGlobal"), self.query.flag("force"));
        Ok(match (self.method, kind) {
            ("GET", "config") => Operation::Read(Read::Config { inherited }),
            ("PUT", "config") => Operation::Change(Change::SetConfig(body::config(self.body)?)),
            ("DELETE", "config") => Operation::Change(Change::DeleteConfig),
            ("GET", "mode") => Operation::Read(Read::Mode { inherited }),
            ("PUT", "mode") => Operation::Change(Change::SetMode { mode: body::mode(self.body)?, force }),
            ("DELETE", "mode") => Operation::Change(Change::DeleteMode),
            _ => return Err(Rejection::NoSuchPath),
        })
    }
}

fn version(text: &str) -> Result<i32, Rejection> {
    match text.trim().parse() {
        Ok(number @ (-1 | 1..)) => Ok(number),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(-1),
        _ => Err(Rejection::InvalidVersion(text.to_owned())),
    }
}
