//! Error messages that name the field. Those of the `jsonschema` crate quote the whole value.

use jsonschema::ValidationError;
use jsonschema::error::{TypeKind, ValidationErrorKind as Kind};
use serde_json::Value;

use super::plan::BRANCHES;
use crate::json::model::{Id, Types};
use crate::json::{clip, join_path};

pub(super) struct Failure {
    /// A JSON Pointer to the value that failed.
    pub pointer: String,
    /// Empty unless a union failed.
    pub branches: Vec<Id>,
    path: Vec<String>,
    reason: String,
    /// 0 for a wrong type, 1 for a wrong constant, and otherwise 2.
    closeness: u8,
}

impl Failure {
    /// `instance` is `{"ID": value}`.
    pub fn new(error: &ValidationError<'_>, instance: &Value) -> Self {
        let (mut pointer, mut path, mut value) = (String::new(), Vec::new(), instance);
        for (depth, token) in error.instance_path().as_str().split('/').skip(1).enumerate() {
            let name = token.replace("~1", "/").replace("~0", "~");
            let index = token.parse::<usize>().ok().filter(|_| value.is_array());
            value = index.map_or(&value[&name], |index| &value[index]);
            if depth > 0 {
                pointer.extend(["/", token]);
                path.push(index.map_or_else(|| clip(&name), |index| format!("[{index}]")));
            }
        }
        let (mut branches, mut closeness) = (Vec::new(), 2);
        match error.kind() {
            Kind::Required { property } => path.extend(property.as_str().map(clip)),
            Kind::PropertyNames { error } => path.extend(error.instance().as_str().map(clip)),
            Kind::AdditionalProperties { unexpected } | Kind::UnevaluatedProperties { unexpected } => {
                path.extend(unexpected.first().map(|name| clip(name)));
            }
            Kind::Not { schema } => {
                let ids = schema[BRANCHES].as_array().into_iter().flatten();
                branches.extend(ids.filter_map(|id| Id::try_from(id.as_u64()?).ok()));
            }
            Kind::Type { .. } | Kind::FalseSchema => closeness = 0,
            Kind::Enum { .. } | Kind::Constant { .. } => closeness = 1,
            _ => {}
        }
        Self { pointer, branches, path, reason: reason(error.kind(), value), closeness }
    }

    pub fn below(self, outer: Self) -> Self {
        Self { path: [outer.path, self.path].concat(), ..self }
    }

    /// Among a union's branches, the one that the value was meant for tends to rank highest.
    pub fn rank(&self) -> (usize, u8) {
        (self.path.len(), if self.closeness == 0 && !self.path.is_empty() { 2 } else { self.closeness })
    }

    pub fn describe(&self) -> String {
        let (path, reason) = (self.path.iter().fold(String::new(), |path, step| join_path(&path, step)), &self.reason);
        if self.path.is_empty() { format!("the value {reason}") } else { format!("the field {path} {reason}") }
    }
}

fn reason(kind: &Kind, value: &Value) -> String {
    let (found, measure) = match value {
        Value::Null => ("null", String::new()),
        Value::Bool(_) => ("boolean", String::new()),
        Value::Number(number) => (if number.is_f64() { "number" } else { "integer" }, String::new()),
        Value::String(text) => ("string", text.chars().count().to_string()),
        Value::Array(items) => ("array", items.len().to_string()),
        Value::Object(members) => ("object", members.len().to_string()),
    };
    let keyword = kind.keyword();
    match kind {
        Kind::Type { kind: TypeKind::Single(allowed) } => format!("must be {allowed}, not {found}"),
        Kind::Type { kind: TypeKind::Multiple(allowed) } => {
            let allowed = allowed.iter().filter_map(|it| Types::named(&it.to_string()));
            format!("must be {}, not {found}", allowed.fold(Types::NONE, |all, one| all | one).describe())
        }
        Kind::MaxLength { limit }
        | Kind::MinLength { limit }
        | Kind::MaxItems { limit }
        | Kind::MinItems { limit }
        | Kind::MaxProperties { limit }
        | Kind::MinProperties { limit } => format!("breaks {keyword} {limit} with {measure}"),
        Kind::Format { format } => format!("does not have the format {format}"),
        Kind::Custom { message, .. } => message.clone(),
        Kind::FalseSchema | Kind::AdditionalProperties { .. } | Kind::UnevaluatedProperties { .. } => {
            "is not allowed".into()
        }
        Kind::Enum { .. } | Kind::Constant { .. } => "is none of the values that enum or const allows".into(),
        Kind::Required { .. } => "is required and missing".into(),
        Kind::UniqueItems => "repeats an item, against uniqueItems".into(),
        Kind::PropertyNames { .. } => "has a name that propertyNames does not allow".into(),
        Kind::Contains | Kind::MinContains { .. } => "has too few items that match \"contains\"".into(),
        Kind::MaxContains { .. } => "has too many items that match \"contains\"".into(),
        Kind::Not { schema } if schema[BRANCHES].is_array() => "matches several branches of oneOf".into(),
        Kind::Not { .. } => "matches the schema under \"not\"".into(),
        _ => format!("breaks {keyword}"),
    }
}
