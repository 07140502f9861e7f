//! Builds the model from a schema's text. A type may be used before its definition, and defined
//! again if both definitions agree.

use std::collections::{BTreeMap, BTreeSet};

use super::fault::{Fault, quote, summary};
use super::model::{
    Attributes, Enum, Field, Kind, Model, Name, PRIMITIVES, Positions, Record, Type, TypeId, Union, primitive,
};
use super::{logical, text};
use crate::format::{Import, MAX_SCHEMA_BYTES};
use crate::memory::read_document;
use crate::ordered::Json;

const MAX_NAME_BYTES: usize = 1000;

/// For all definitions, uses and aliases together. Each of them repeats its namespace, which the
/// text may have only once.
const MAX_BYTES_OF_FULL_NAMES: usize = 4 * MAX_SCHEMA_BYTES;

const TYPE_KEYS: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];
const FIELD_KEYS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// The names in imports are never checked, because a registry has accepted them.
pub(super) fn parse(text: &str, imports: &[Import<'_>], checks_names: bool) -> Result<Model, String> {
    let mut parser = Parser { types: PRIMITIVES.map(Type::new).into(), ..Parser::default() };
    for import in imports {
        parser.document(import.text).map_err(|error| format!("in the reference {}: {error}", quote(import.name)))?;
    }
    let first_own = parser.types.len();
    parser.checks_names = checks_names;
    let root = parser.document(text)?;
    parser.types.shrink_to_fit();
    let memory =
        parser.memory + parser.bytes_of_full_names + parser.types.iter().map(Type::added_memory).sum::<usize>();
    logical::annotate(&mut parser.types);
    Ok(Model { types: parser.types, root, first_own, memory })
}

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    ids: BTreeMap<Name, TypeId>,
    /// Types that were used, but whose definition has not ended yet. They only have their name.
    undefined: BTreeSet<TypeId>,
    /// The records around what is being read.
    enclosing: Vec<Name>,
    bytes_of_full_names: usize,
    /// Of the JSON documents.
    memory: usize,
    checks_names: bool,
}

impl Parser {
    fn document(&mut self, text: &str) -> Result<TypeId, String> {
        let json = read_document(&text::without_comments(text), &mut self.memory, "the schema is not valid JSON")?;
        let name = optional_text(&json, "name").filter(|name| name.len() <= MAX_NAME_BYTES).unwrap_or("");
        let root = self.any_type(&json, "").map_err(|fault| fault.describe(Name::new(name, "").simple()))?;
        match self.undefined.first() {
            Some(&id) => Err(format!(
                "the type {} is not defined; define it, or add a reference to the schema that does",
                quote(self.types[id].tag())
            )),
            None => Ok(root),
        }
    }

    fn any_type(&mut self, json: &Json, namespace: &str) -> Result<TypeId, Fault> {
        let type_name = match json {
            Json::String(name) => return self.reference(name, namespace),
            Json::Array(branches) => return self.union(branches, namespace),
            Json::Object(_) => required_text(json, "type")?,
            other => return Err(Fault::new(format!("{} is not a type", summary(other)))),
        };
        let kind = match (type_name, primitive(type_name)) {
            (_, Some(id)) => self.types[id].kind.clone(),
            ("array", _) => Kind::Array(self.any_type(required(json, "items")?, namespace)?),
            ("map", _) => Kind::Map(self.any_type(required(json, "values")?, namespace)?),
            ("record" | "error" | "enum" | "fixed", _) => return self.definition(json, type_name, namespace),
            _ => return self.reference(type_name, namespace),
        };
        Ok(self.add(Type { attributes: attributes(json, &TYPE_KEYS), ..Type::new(kind) }))
    }

    fn add(&mut self, new: Type) -> TypeId {
        self.types.push(new);
        self.types.len() - 1
    }

    fn name(&mut self, name: &str, namespace: &str) -> Result<Name, Fault> {
        let name = Name::new(name, namespace);
        check_length(name.full())?;
        self.bytes_of_full_names += name.full().len();
        if self.bytes_of_full_names > MAX_BYTES_OF_FULL_NAMES {
            return Err(Fault::new(format!("the full names take more than {MAX_BYTES_OF_FULL_NAMES} bytes together")));
        }
        Ok(name)
    }

    /// A name without a dot means a type of the enclosing namespace, or else one without a
    /// namespace.
    fn reference(&mut self, name: &str, namespace: &str) -> Result<TypeId, Fault> {
        if let Some(id) = primitive(name) {
            return Ok(id);
        }
        if name.starts_with('.') {
            return Err(invalid_name(name));
        }
        let (full, bare) = (self.name(name, namespace)?, Name::new(name, ""));
        let is_known = |name: &Name| {
            self.enclosing.contains(name) || self.ids.get(name).is_some_and(|id| !self.undefined.contains(id))
        };
        let meant = if !is_known(&full) && is_known(&bare) { bare } else { full };
        Ok(self.id_of(meant))
    }

    fn id_of(&mut self, name: Name) -> TypeId {
        if let Some(&id) = self.ids.get(&name) {
            return id;
        }
        let id = self.add(Type { name: Some(name.clone()), ..Type::new(Kind::Null) });
        self.ids.insert(name, id);
        self.undefined.insert(id);
        id
    }

    fn union(&mut self, branches: &[Json], namespace: &str) -> Result<TypeId, Fault> {
        if branches.iter().any(|branch| matches!(branch, Json::Array(_))) {
            return Err(Fault::new("a union cannot be a branch of a union"));
        }
        let branches = branches.iter().map(|it| self.any_type(it, namespace)).collect::<Result<Vec<_>, _>>()?;
        let positions = positions(branches.iter().map(|&id| self.types[id].tag()), "the union has the branch")?;
        Ok(self.add(Type::new(Kind::Union(Union { branches, positions }))))
    }

    fn definition(&mut self, json: &Json, type_name: &str, namespace: &str) -> Result<TypeId, Fault> {
        let name = self.name(required_text(json, "name")?, optional_text(json, "namespace").unwrap_or(namespace))?;
        if name.simple().is_empty() || (self.checks_names && !name.full().split('.').all(is_name)) {
            return Err(invalid_name(name.full()));
        }
        if primitive(name.full()).is_some() {
            return Err(Fault::new(format!("{} is the name of a primitive type", quote(name.full()))));
        }
        let mut attributes = attributes(json, &TYPE_KEYS);
        self.enclosing.push(name.clone());
        let kind = match type_name {
            "enum" => {
                attributes.retain(|(key, _)| key != "default");
                Kind::Enum(enumeration(json, self.checks_names)?)
            }
            "fixed" => Kind::Fixed(size(json)?),
            _ => Kind::Record(self.record(json, type_name == "error", name.namespace())?),
        };
        self.enclosing.pop();
        let mut aliases = Vec::new();
        for alias in alias_texts(json)? {
            let alias = self.name(alias, name.namespace())?;
            check_name(alias.simple(), self.checks_names)?;
            aliases.push(alias);
        }
        let doc = optional_text(json, "doc").map(str::to_owned);
        let new = Type { kind, name: Some(name.clone()), doc, aliases: distinct(aliases), logical: None, attributes };
        let id = self.id_of(name);
        if self.undefined.remove(&id) {
            self.types[id] = new;
        } else if !self.agree(&self.types[id], &new) {
            return Err(Fault::new(format!("the type {} has two different definitions", quote(new.tag()))));
        }
        Ok(id)
    }

    fn record(&mut self, json: &Json, is_error: bool, namespace: &str) -> Result<Record, Fault> {
        let mut fields = Vec::new();
        for field in required_array(json, "fields")? {
            let name = optional_text(field, "name").ok_or_else(|| Fault::new("a field needs a string as \"name\""))?;
            check_name(name, self.checks_names)?;
            fields.push(self.field(field, name, namespace).map_err(|fault| fault.in_field(name))?);
        }
        let positions = positions(fields.iter().map(|field| field.name.as_str()), "the record has the field")?;
        fields.shrink_to_fit();
        Ok(Record { is_error, fields, positions })
    }

    fn field(&mut self, json: &Json, name: &str, namespace: &str) -> Result<Field, Fault> {
        let type_id = self.any_type(required(json, "type")?, namespace)?;
        let default = json.get("default").map(|value| match (&self.types[type_id].kind, value) {
            (Kind::Float | Kind::Double, Json::String(digits)) => {
                let number = digits.trim().parse().ok().filter(|number: &f64| number.is_finite());
                number.map_or_else(|| value.clone(), text::double)
            }
            _ => text::respelled(value),
        });
        let order = match json.get("order").map(|order| order.as_str().unwrap_or("").to_lowercase()).as_deref() {
            None | Some("ascending") => None,
            Some("descending") => Some("descending"),
            Some("ignore") => Some("ignore"),
            Some(_) => return Err(Fault::new("\"order\" must be \"ascending\", \"descending\" or \"ignore\"")),
        };
        let aliases = distinct(alias_texts(json)?.into_iter().map(str::to_owned).collect());
        let doc = optional_text(json, "doc").map(str::to_owned);
        let attributes = attributes(json, &FIELD_KEYS);
        Ok(Field { name: name.to_owned(), type_id, doc, default, order, aliases, attributes })
    }

    /// Whether two definitions are the same, apart from `doc` and aliases.
    fn agree(&self, a: &Type, b: &Type) -> bool {
        let same_type = |a: TypeId, b: TypeId| {
            let (first, second) = (&self.types[a], &self.types[b]);
            a == b || (first.name.is_none() && second.name.is_none() && self.agree(first, second))
        };
        let same_attributes =
            |a: &Attributes, b: &Attributes| Json::Object(a.clone()).sorted() == Json::Object(b.clone()).sorted();
        let same_field = |(a, b): (&Field, &Field)| {
            (&a.name, a.order) == (&b.name, b.order)
                && same_type(a.type_id, b.type_id)
                && a.default.as_ref().map(Json::sorted) == b.default.as_ref().map(Json::sorted)
                && same_attributes(&a.attributes, &b.attributes)
        };
        same_attributes(&a.attributes, &b.attributes)
            && match (&a.kind, &b.kind) {
                (Kind::Array(a), Kind::Array(b)) | (Kind::Map(a), Kind::Map(b)) => same_type(*a, *b),
                (Kind::Union(Union { branches: a, .. }), Kind::Union(Union { branches: b, .. })) => {
                    a.len() == b.len() && a.iter().zip(b).all(|(a, b)| same_type(*a, *b))
                }
                (Kind::Record(a), Kind::Record(b)) => {
                    a.fields.len() == b.fields.len() && a.fields.iter().zip(&b.fields).all(same_field)
                }
                (Kind::Enum(a), Kind::Enum(b)) => a.symbols == b.symbols,
                (Kind::Fixed(a), Kind::Fixed(b)) => a == b,
                (a, b) => a.name() == b.name(),
            }
    }
}

fn enumeration(json: &Json, checks_names: bool) -> Result<Enum, Fault> {
    let symbols = texts(json, "symbols")?;
    symbols.iter().try_for_each(|symbol| check_name(symbol, checks_names))?;
    let positions = positions(symbols.iter().copied(), "the enum has the symbol")?;
    let default = optional_text(json, "default");
    if let Some(default) = default.filter(|default| !positions.contains_key(*default)) {
        return Err(Fault::new(format!("the enum's default {} is not one of its symbols", quote(default))));
    }
    Ok(Enum {
        symbols: symbols.into_iter().map(str::to_owned).collect(),
        positions,
        default: default.map(str::to_owned),
    })
}

fn size(json: &Json) -> Result<usize, Fault> {
    let size = if let Json::Number(digits) = required(json, "size")? { digits.parse::<i32>().ok() } else { None };
    size.and_then(|size| usize::try_from(size).ok())
        .ok_or_else(|| Fault::new(format!("\"size\" must be an integer from 0 to {}", i32::MAX)))
}

fn positions<'a>(names: impl Iterator<Item = &'a str>, owner_has: &str) -> Result<Positions, Fault> {
    let mut positions = Positions::new();
    for (position, name) in names.enumerate() {
        if positions.insert(name.to_owned(), position).is_some() {
            return Err(Fault::new(format!("{owner_has} {} twice", quote(name))));
        }
    }
    Ok(positions)
}

fn distinct<T: Ord + Clone>(mut items: Vec<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.retain(|item| seen.insert(item.clone()));
    items
}

fn attributes(json: &Json, known_keys: &[&str]) -> Attributes {
    let Json::Object(members) = json else { return Vec::new() };
    let others = members.iter().filter(|(key, _)| !known_keys.contains(&key.as_str()));
    others.map(|(key, value)| (key.clone(), text::respelled(value))).collect()
}

fn is_name(name: &str) -> bool {
    name.starts_with(|c: char| c == '_' || c.is_alphabetic()) && name.chars().all(|c| c == '_' || c.is_alphanumeric())
}

fn check_name(name: &str, checks_syntax: bool) -> Result<(), Fault> {
    check_length(name)?;
    if !checks_syntax || is_name(name) { Ok(()) } else { Err(invalid_name(name)) }
}

fn check_length(name: &str) -> Result<(), Fault> {
    if name.len() > MAX_NAME_BYTES {
        return Err(Fault::new(format!("the name {} has more than {MAX_NAME_BYTES} bytes", quote(name))));
    }
    Ok(())
}

fn invalid_name(name: &str) -> Fault {
    Fault::new(format!("{} is not a valid name: use letters, digits and _, and no digit first", quote(name)))
}

fn required<'a>(json: &'a Json, key: &str) -> Result<&'a Json, Fault> {
    json.get(key).ok_or_else(|| Fault::new(format!("\"{key}\" is missing")))
}

/// A value that is not a string counts as absent.
fn optional_text<'a>(json: &'a Json, key: &str) -> Option<&'a str> {
    json.get(key)?.as_str()
}

fn required_text<'a>(json: &'a Json, key: &str) -> Result<&'a str, Fault> {
    required(json, key)?.as_str().ok_or_else(|| Fault::new(format!("\"{key}\" must be a string")))
}

fn required_array<'a>(json: &'a Json, key: &str) -> Result<&'a [Json], Fault> {
    match required(json, key)? {
        Json::Array(items) => Ok(items),
        _ => Err(Fault::new(format!("\"{key}\" must be an array"))),
    }
}

fn texts<'a>(json: &'a Json, key: &str) -> Result<Vec<&'a str>, Fault> {
    let texts: Option<_> = required_array(json, key)?.iter().map(Json::as_str).collect();
    texts.ok_or_else(|| Fault::new(format!("\"{key}\" must hold only strings")))
}

fn alias_texts(json: &Json) -> Result<Vec<&str>, Fault> {
    json.get("aliases").map_or(Ok(Vec::new()), |_| texts(json, "aliases"))
}
