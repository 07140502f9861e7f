//! The types of a schema. They refer to each other by index, so recursive types need no pointers.

use std::collections::BTreeMap;
use std::ops::Index;

use crate::ordered::Json;
use crate::readable::logical::Logical;

pub(super) type TypeId = usize;

/// Attributes that do not affect the encoding, such as `logicalType` and `connect.name`.
pub(super) type Attributes = Vec<(String, Json)>;

/// The first types of every model. They are shared by all uses without attributes.
pub(super) const PRIMITIVES: [Kind; 8] =
    [Kind::Null, Kind::Boolean, Kind::Int, Kind::Long, Kind::Float, Kind::Double, Kind::Bytes, Kind::String];

pub(super) fn primitive(name: &str) -> Option<TypeId> {
    PRIMITIVES.iter().position(|kind| kind.name() == name)
}

#[derive(Debug)]
pub(super) struct Model {
    pub types: Vec<Type>,
    pub root: TypeId,
    /// The named types before this one come from imports.
    pub first_own: TypeId,
    /// An upper estimate of the bytes that the model holds.
    pub memory: usize,
}

impl Index<TypeId> for Model {
    type Output = Type;

    fn index(&self, id: TypeId) -> &Type {
        &self.types[id]
    }
}

#[derive(Debug)]
pub(super) struct Type {
    pub kind: Kind,
    /// Only records, enums and fixed types have a name, a `doc` and aliases.
    pub name: Option<Name>,
    pub doc: Option<String>,
    pub aliases: Vec<Name>,
    pub logical: Option<Logical>,
    pub attributes: Attributes,
}

impl Type {
    pub fn new(kind: Kind) -> Self {
        Self { kind, name: None, doc: None, aliases: Vec::new(), logical: None, attributes: Vec::new() }
    }

    /// What it holds beyond the JSON that it was made from. A map allocates space for 11 entries.
    pub fn added_memory(&self) -> usize {
        let of_names = |names: &Positions| 400 + names.keys().map(|name| 100 + name.len()).sum::<usize>();
        size_of::<Self>()
            + match &self.kind {
                Kind::Union(Union { positions, .. })
                | Kind::Record(Record { positions, .. })
                | Kind::Enum(Enum { positions, .. }) => of_names(positions),
                _ => 0,
            }
    }

    /// What tells it from the other branches of a union.
    pub fn tag(&self) -> &str {
        self.name.as_ref().map_or(self.kind.name(), Name::full)
    }

    /// Empty for a type without a name.
    pub fn simple_name(&self) -> &str {
        self.name.as_ref().map_or("", Name::simple)
    }

    /// For messages: `int`, or `record shop.Order`.
    pub fn describe(&self) -> String {
        match &self.name {
            Some(name) => format!("{} {}", self.kind.name(), name.full()),
            None => self.kind.name().to_owned(),
        }
    }
}

#[derive(Debug, Clone)]
pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(TypeId),
    Map(TypeId),
    Union(Union),
    Record(Record),
    Enum(Enum),
    Fixed(usize),
}

impl Kind {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(_) => "record",
            Self::Enum(_) => "enum",
            Self::Fixed(_) => "fixed",
        }
    }
}

/// The place of each name in a list.
pub(super) type Positions = BTreeMap<String, usize>;

#[derive(Debug, Clone)]
pub(super) struct Union {
    pub branches: Vec<TypeId>,
    pub positions: Positions,
}

impl Union {
    /// Whether at most one branch is not `null`, so that a value needs no tag.
    pub fn is_optional(&self) -> bool {
        self.branches.len() <= 1 + usize::from(self.positions.contains_key("null"))
    }
}

#[derive(Debug, Clone)]
pub(super) struct Record {
    /// Whether its `type` was written as `error`.
    pub is_error: bool,
    pub fields: Vec<Field>,
    pub positions: Positions,
}

#[derive(Debug, Clone)]
pub(super) struct Field {
    pub name: String,
    pub type_id: TypeId,
    pub doc: Option<String>,
    pub default: Option<Json>,
    /// `None` is `ascending`.
    pub order: Option<&'static str>,
    pub aliases: Vec<String>,
    pub attributes: Attributes,
}

#[derive(Debug, Clone)]
pub(super) struct Enum {
    pub symbols: Vec<String>,
    pub positions: Positions,
    pub default: Option<String>,
}

/// A name with its namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    full: String,
    simple_from: usize,
}

impl Name {
    /// A name with a dot has its own namespace. The empty namespace stands for none.
    pub fn new(name: &str, namespace: &str) -> Self {
        let (namespace, simple) = name.rsplit_once('.').unwrap_or((namespace, name));
        let full = if namespace.is_empty() { simple.to_owned() } else { format!("{namespace}.{simple}") };
        Self { simple_from: full.len() - simple.len(), full }
    }

    pub fn full(&self) -> &str {
        &self.full
    }

    pub fn simple(&self) -> &str {
        &self.full[self.simple_from..]
    }

    pub fn namespace(&self) -> &str {
        &self.full[..self.simple_from.saturating_sub(1)]
    }
}
