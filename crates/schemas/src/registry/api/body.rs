//! The bodies of requests. A field that is null is treated as absent, and unknown fields are
//! ignored. An option of Confluent's API is either applied or rejected.

use serde_json::Value;

use super::response::Rejection;
use crate::Format;
use crate::memory::json_memory;
use crate::registry::contract::Contract;
use crate::registry::parsing::MAX_REFERENCES;
use crate::registry::settings::Mode;
use crate::registry::{Level, Object, Reference, Subject, int};

const MAX_NAME_BYTES: usize = 1024;
/// For the parsed JSON of a body, without the contents of its strings.
const MAX_BODY_MEMORY: usize = 4 << 20;

/// The fields of a config beside its level and its alias.
pub(super) const INHERITED_SETTINGS: [&str; 10] = [
    "normalize",
    "validateFields",
    "validateRules",
    "validateNewSchemas",
    "compatibilityPolicy",
    "compatibilityGroup",
    "defaultMetadata",
    "overrideMetadata",
    "defaultRuleSet",
    "overrideRuleSet",
];

/// A schema that is to be registered, looked up or checked.
#[derive(Debug, Clone)]
pub(super) struct Submission {
    pub format: Format,
    /// Empty: the latest version's schema, with new metadata or rules.
    pub text: String,
    pub references: Vec<Reference>,
    pub contract: Contract,
    pub id: Option<i32>,
    pub number: Option<i32>,
    pub normalize: bool,
    /// Whether a registration asks to skip the compatibility check.
    pub force: bool,
    pub propagates_tags: bool,
}

fn fields(body: &[u8]) -> Result<Object, Rejection> {
    if body.len() > super::MAX_BODY_BYTES {
        return Err(Rejection::BodyTooLarge);
    }
    let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body);
    if json_memory(body) > MAX_BODY_MEMORY {
        return Err(Rejection::BadBody(format!(
            "The fields around the schema would take more than {} MiB of memory. Send the schema as a string, and \
             less metadata",
            MAX_BODY_MEMORY >> 20
        )));
    }
    match serde_json::from_slice(body) {
        Ok(Value::Object(fields)) => Ok(fields.into_iter().filter(|(_, value)| !value.is_null()).collect()),
        Err(error) if !body.is_empty() => {
            Err(Rejection::BadRequest(format!("The request's body is not JSON: {error}")))
        }
        _ => Err(Rejection::BadBody("The request's body must be a JSON object".into())),
    }
}

/// Accepts these options only with a value that asks for nothing.
fn reject_unsupported(fields: &Object, names: &[&str]) -> Result<(), Rejection> {
    let is_off = |value: &Value| *value == false || *value == "" || value.as_array().is_some_and(Vec::is_empty);
    match names.iter().find(|name| fields.get(**name).is_some_and(|value| !is_off(value))) {
        Some(name) => Err(Rejection::BadBody(format!("This registry does not support the field {name}. Remove it"))),
        None => Ok(()),
    }
}

fn wrong_type(name: &str, expected: &str) -> Rejection {
    Rejection::BadBody(format!("The field {name} must be {expected}"))
}

fn take_text(fields: &mut Object, name: &str) -> Result<Option<String>, Rejection> {
    match fields.remove(name) {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(wrong_type(name, "a string")),
    }
}

/// Applies to names that are to be stored. Those that another registry stored can be any.
pub(super) fn check_name(subject: &Subject) -> Result<(), Rejection> {
    let text = subject.as_str();
    let reason = if text.len() > MAX_NAME_BYTES {
        format!("its name has more than {MAX_NAME_BYTES} bytes")
    } else if text.chars().any(char::is_control) {
        "its name has a control character".into()
    } else if text.starts_with(":*:") || ["__GLOBAL", "__EMPTY"].contains(&subject.name()) {
        format!("the name '{text}' is reserved")
    } else {
        return Ok(());
    };
    Err(Rejection::InvalidSubject(reason))
}

pub(super) fn submission(body: &[u8], normalize: bool, force: bool) -> Result<Box<Submission>, Rejection> {
    let mut fields = fields(body)?;
    reject_unsupported(&fields, &["schemaTagsToAdd", "schemaTagsToRemove"])?;
    let propagates_tags = fields.get("propagateSchemaTags").is_some_and(|it| *it != false);
    let format = match take_text(&mut fields, "schemaType")?.filter(|name| !name.is_empty()) {
        None => Format::Avro,
        Some(name) => Format::from_name(&name).ok_or_else(|| wrong_type("schemaType", "AVRO, PROTOBUF or JSON"))?,
    };
    let references = Reference::list_from_json(fields.get("references"))
        .ok_or_else(|| wrong_type("references", "a list of objects, each with a name, a subject and a version"))?;
    if references.len() > MAX_REFERENCES {
        return Err(Rejection::InvalidSchema(format!("it has more than {MAX_REFERENCES} references")));
    }
    let contract = Contract::new(fields.remove("metadata"), fields.remove("ruleSet"));
    contract.check().map_err(Rejection::InvalidSchema)?;
    let text = take_text(&mut fields, "schema")?.filter(|text| !text.trim().is_empty()).unwrap_or_default();
    if text.is_empty() && contract.is_absent() {
        return Err(Rejection::EmptySchema);
    }
    // Clients write 0 or -1 for "none".
    let positive = |name: &str| {
        let number = fields.get(name).map(|value| int(value).ok_or_else(|| wrong_type(name, "a number below 2^31")));
        number.transpose().map(|number| number.filter(|&number| number > 0))
    };
    let (id, number) = (positive("id")?, positive("version")?);
    Ok(Box::new(Submission { format, text, references, contract, id, number, normalize, force, propagates_tags }))
}

/// The fields of a config that a request changes. An empty string removes one, and becomes null.
pub(super) fn config(body: &[u8]) -> Result<Object, Rejection> {
    let mut fields = fields(body)?;
    reject_unsupported(&fields, &["aliasForDeks"])?;
    let mut changes = Object::new();
    if let Some(level) = fields.get("compatibility").or(fields.get("compatibilityLevel")) {
        let level = level.as_str().and_then(Level::from_name).ok_or(Rejection::InvalidLevel)?;
        changes.insert("compatibilityLevel".into(), level.name().into());
    }
    for name in ["normalize", "validateNewSchemas", "validateFields", "validateRules"] {
        if let Some(flag) = fields.remove(name) {
            changes.insert(name.into(), flag.as_bool().ok_or_else(|| wrong_type(name, "true or false"))?.into());
        }
    }
    if let Some(policy) = take_text(&mut fields, "compatibilityPolicy")?.map(|it| it.to_ascii_uppercase()) {
        if !["", "STRICT", "LENIENT"].contains(&policy.as_str()) {
            return Err(wrong_type("compatibilityPolicy", "STRICT or LENIENT"));
        }
        changes.insert("compatibilityPolicy".into(), (!policy.is_empty()).then_some(policy).into());
    }
    for name in ["alias", "compatibilityGroup"] {
        if let Some(text) = take_text(&mut fields, name)? {
            if text.len() > MAX_NAME_BYTES {
                return Err(wrong_type(name, &format!("at most {MAX_NAME_BYTES} bytes long")));
            }
            changes.insert(name.into(), (!text.is_empty()).then_some(text).into());
        }
    }
    for (metadata, rule_set) in [("defaultMetadata", "defaultRuleSet"), ("overrideMetadata", "overrideRuleSet")] {
        let contract = Contract::new(fields.remove(metadata), fields.remove(rule_set));
        contract.check().map_err(Rejection::BadBody)?;
        changes.extend(crate::registry::object([(metadata, contract.metadata), (rule_set, contract.rule_set)]));
    }
    if changes.is_empty() { Err(Rejection::InvalidLevel) } else { Ok(changes) }
}

pub(super) fn mode(body: &[u8]) -> Result<Mode, Rejection> {
    fields(body)?.get("mode").and_then(Value::as_str).and_then(Mode::from_name).ok_or(Rejection::InvalidMode)
}
