//! A schema and its imports as one graph, without the differences between the drafts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{BitAnd, BitOr, Not};
use std::sync::Arc;

use super::decimal::Decimal;
use super::pattern::Pattern;
use crate::ordered::Json;

/// Has no circle of links that stay at the same value, so each circle descends into the value.
pub(super) type Graph = Vec<Node>;

/// An index into a [`Graph`].
pub(super) type Id = usize;

/// The schema `true`.
pub(super) const ANY: Id = 0;
/// The schema `false`.
pub(super) const NEVER: Id = 1;
pub(super) const ROOT: Id = 2;

/// A set of JSON types. `number` is integers and fractions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    pub(super) const NULL: Self = Self(1);
    pub(super) const BOOLEAN: Self = Self(2);
    pub(super) const INTEGER: Self = Self(4);
    pub(super) const FRACTION: Self = Self(8);
    pub(super) const NUMBER: Self = Self(4 | 8);
    pub(super) const STRING: Self = Self(16);
    pub(super) const ARRAY: Self = Self(32);
    pub(super) const OBJECT: Self = Self(64);
    pub(super) const ALL: Self = Self(127);

    const NAMES: [(&str, Self); 7] = [
        ("null", Self::NULL),
        ("boolean", Self::BOOLEAN),
        ("number", Self::NUMBER),
        ("integer", Self::INTEGER),
        ("string", Self::STRING),
        ("array", Self::ARRAY),
        ("object", Self::OBJECT),
    ];

    pub(super) fn named(name: &str) -> Option<Self> {
        Self::NAMES.iter().find(|(known, _)| *known == name).map(|(_, types)| *types)
    }

    pub(super) fn of(value: &Json) -> Self {
        match value {
            Json::Null => Self::NULL,
            Json::Bool(_) => Self::BOOLEAN,
            Json::Number(text) if Decimal::parse(text).is_integer() => Self::INTEGER,
            Json::Number(_) => Self::FRACTION,
            Json::String(_) => Self::STRING,
            Json::Array(_) => Self::ARRAY,
            Json::Object(_) => Self::OBJECT,
        }
    }

    pub(super) fn overlaps(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub(super) fn each(self) -> impl Iterator<Item = Self> {
        (0..7).map(|bit| Self(1 << bit)).filter(move |one| self.overlaps(*one))
    }

    pub(super) fn names(self) -> Vec<&'static str> {
        let left_out = if self.overlaps(Self::FRACTION) { "integer" } else { "number" };
        let named = Self::NAMES.iter().filter(|(name, types)| self.overlaps(*types) && *name != left_out);
        named.map(|(name, _)| *name).collect()
    }

    /// Such as "null or string".
    pub(super) fn describe(self) -> String {
        let names = self.names();
        if names.is_empty() { "nothing".to_owned() } else { names.join(" or ") }
    }
}

impl Default for Types {
    fn default() -> Self {
        Self::ALL
    }
}

impl BitAnd for Types {
    type Output = Self;
    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}

impl BitOr for Types {
    type Output = Self;
    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl Not for Types {
    type Output = Self;
    fn not(self) -> Self {
        Self(self.0 ^ Self::ALL.0)
    }
}

/// A keyword that bounds a number, or the length of a string, an array or an object.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Limit {
    pub keyword: &'static str,
    pub types: Types,
    pub upper: bool,
    pub exclusive: bool,
    /// The rule that a reader breaks by adding the keyword.
    pub added: &'static str,
    /// The rule that a reader breaks with a tighter bound.
    pub tightened: &'static str,
}

macro_rules! limit {
    ($keyword:literal, $types:ident, $rule:literal, upper: $upper:literal, exclusive: $exclusive:literal) => {
        Limit {
            keyword: $keyword,
            types: Types::$types,
            upper: $upper,
            exclusive: $exclusive,
            added: concat!($rule, "_ADDED"),
            tightened: if $upper { concat!($rule, "_DECREASED") } else { concat!($rule, "_INCREASED") },
        }
    };
}

pub(super) static LIMITS: [Limit; 10] = [
    limit!("maximum", NUMBER, "MAXIMUM", upper: true, exclusive: false),
    limit!("minimum", NUMBER, "MINIMUM", upper: false, exclusive: false),
    limit!("exclusiveMaximum", NUMBER, "EXCLUSIVE_MAXIMUM", upper: true, exclusive: true),
    limit!("exclusiveMinimum", NUMBER, "EXCLUSIVE_MINIMUM", upper: false, exclusive: true),
    limit!("maxLength", STRING, "MAX_LENGTH", upper: true, exclusive: false),
    limit!("minLength", STRING, "MIN_LENGTH", upper: false, exclusive: false),
    limit!("maxItems", ARRAY, "MAX_ITEMS", upper: true, exclusive: false),
    limit!("minItems", ARRAY, "MIN_ITEMS", upper: false, exclusive: false),
    limit!("maxProperties", OBJECT, "MAX_PROPERTIES", upper: true, exclusive: false),
    limit!("minProperties", OBJECT, "MIN_PROPERTIES", upper: false, exclusive: false),
];

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Bound {
    pub limit: &'static Limit,
    pub value: Decimal,
}

impl Bound {
    pub(super) fn admits(self, measure: Decimal) -> bool {
        if measure == self.value { !self.limit.exclusive } else { (measure < self.value) == self.limit.upper }
    }

    pub(super) fn implies(self, other: Bound) -> bool {
        (self.limit.types, self.limit.upper) == (other.limit.types, other.limit.upper)
            && (other.admits(self.value) || (self.limit.exclusive && self.value == other.value))
    }
}

/// The keywords of a schema that have no schemas in them.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Assertions {
    pub types: Types,
    /// `enum` and `const`, by [`identity`], each with its type.
    pub values: Option<BTreeMap<String, Types>>,
    pub bounds: Vec<Bound>,
    pub multiple_of: Option<Decimal>,
    pub pattern: Option<Arc<Pattern>>,
    pub unique_items: bool,
    pub min_contains: Option<Decimal>,
    pub max_contains: Option<Decimal>,
    pub required: BTreeSet<String>,
    pub dependent_required: BTreeMap<String, BTreeSet<String>>,
    /// The texts of keywords that are not checked by default and that some clients check, such as `format`.
    pub unchecked: BTreeMap<&'static str, String>,
}

#[derive(Clone, Copy)]
pub(super) struct Property {
    pub schema: Id,
    pub position: usize,
}

#[derive(Clone, Default)]
pub(super) struct Node {
    pub asserts: Assertions,
    /// No value of another type is valid, given all schemas that apply to the same value.
    pub possible: Types,
    pub has_default: bool,
    /// If this schema is only a reference, the first one behind it that is more.
    pub alias_of: Option<Id>,
    /// About the bytes that `asserts` and the links take, as a measure of work.
    pub size: usize,
    /// The longest chain of schemas that apply to the same value, without aliases.
    pub chain: usize,

    pub refs: Vec<Id>,
    pub all_of: Vec<Id>,
    pub any_of: Vec<Id>,
    pub one_of: Vec<Id>,
    pub not: Option<Id>,
    /// `if`, `then` and `else`.
    pub condition: Option<[Id; 3]>,
    pub dependent_schemas: BTreeMap<String, Id>,

    pub properties: BTreeMap<String, Property>,
    pub pattern_properties: Vec<(Arc<Pattern>, Id)>,
    pub additional_properties: Option<Id>,
    pub unevaluated_properties: Option<Id>,
    pub property_names: Option<Id>,

    pub prefix_items: Vec<Id>,
    pub additional_items: Option<Id>,
    pub unevaluated_items: Option<Id>,
    pub contains: Option<Id>,
    /// Whether `unevaluatedItems` skips the items that match `contains`, as in 2020-12.
    pub contains_evaluates: bool,
}

/// A keyword, a name below it or "", and the schema that stands there.
pub(super) type Link<'a> = (&'static str, &'a str, Id);

impl Node {
    pub(super) fn conjuncts(&self) -> impl Iterator<Item = Id> {
        self.refs.iter().chain(&self.all_of).copied()
    }

    pub(super) fn declared(&self, name: &str) -> Option<Id> {
        self.properties.get(name).map(|property| property.schema)
    }

    pub(super) fn item(&self, index: usize) -> Option<Id> {
        self.prefix_items.get(index).copied().or(self.additional_items)
    }

    /// The schemas that apply to the same value as this one.
    pub(super) fn links_in_place(&self) -> Vec<Link<'_>> {
        let mut links = unnamed(&[
            ("$ref", &self.refs),
            ("allOf", &self.all_of),
            ("anyOf", &self.any_of),
            ("oneOf", &self.one_of),
            ("not", self.not.as_slice()),
            ("if", self.condition.as_slice().as_flattened()),
        ]);
        links.extend(self.dependent_schemas.iter().map(|(name, id)| ("dependentSchemas", name.as_str(), *id)));
        links
    }

    pub(super) fn links(&self) -> Vec<Link<'_>> {
        let mut links = self.links_in_place();
        links.extend(unnamed(&[
            ("additionalProperties", self.additional_properties.as_slice()),
            ("unevaluatedProperties", self.unevaluated_properties.as_slice()),
            ("propertyNames", self.property_names.as_slice()),
            ("prefixItems", &self.prefix_items),
            ("additionalItems", self.additional_items.as_slice()),
            ("unevaluatedItems", self.unevaluated_items.as_slice()),
            (if self.contains_evaluates { "contains of 2020-12" } else { "contains" }, self.contains.as_slice()),
        ]));
        links.extend(self.properties.iter().map(|(name, property)| ("properties", name.as_str(), property.schema)));
        links.extend(self.pattern_properties.iter().map(|(pattern, id)| ("patternProperties", pattern.text(), *id)));
        links
    }

    /// The targets of [`links`](Self::links), in another order.
    pub(super) fn targets_mut(&mut self) -> Vec<&mut Id> {
        let lists = [&mut self.refs, &mut self.all_of, &mut self.any_of, &mut self.one_of, &mut self.prefix_items];
        let mut targets: Vec<_> = lists.into_iter().flatten().collect();
        for single in [
            &mut self.not,
            &mut self.additional_properties,
            &mut self.unevaluated_properties,
            &mut self.property_names,
            &mut self.additional_items,
            &mut self.unevaluated_items,
            &mut self.contains,
        ] {
            targets.extend(single);
        }
        targets.extend(self.condition.iter_mut().flatten());
        targets.extend(self.dependent_schemas.values_mut());
        targets.extend(self.properties.values_mut().map(|property| &mut property.schema));
        targets.extend(self.pattern_properties.iter_mut().map(|(_, id)| id));
        targets
    }

    /// An upper estimate. A map allocates space for 11 entries, and a vector for 4.
    pub(super) fn memory(&self) -> usize {
        let Assertions { values, required, dependent_required, unchecked, bounds, pattern, .. } = &self.asserts;
        let mut maps = vec![self.properties.len(), self.dependent_schemas.len(), required.len(), unchecked.len()];
        maps.extend([values.as_ref().map_or(0, BTreeMap::len), dependent_required.len()]);
        maps.extend(dependent_required.values().map(BTreeSet::len));
        let in_maps: usize = maps.into_iter().filter(|length| *length > 0).map(|length| 400 + 100 * length).sum();
        let in_lists = 200 * (bounds.len() + self.pattern_properties.len() + usize::from(pattern.is_some()));
        size_of::<Self>() + self.size + in_maps + in_lists
    }
}

fn unnamed<'a>(lists: &[(&'static str, &[Id])]) -> Vec<Link<'a>> {
    let mut links = Vec::new();
    for (keyword, ids) in lists.iter().filter(|(_, ids)| !ids.is_empty()) {
        links.extend(ids.iter().map(|id| (*keyword, "", *id)));
    }
    links
}

/// A text that two values share exactly if JSON Schema calls them equal, as it does 1 and 1.0.
pub(super) fn identity(value: &Json) -> String {
    fn respell(value: &mut Json) {
        match value {
            Json::Number(text) => *text = Decimal::parse(text).to_string(),
            Json::Array(items) => items.iter_mut().for_each(respell),
            Json::Object(members) => members.iter_mut().for_each(|(_, member)| respell(member)),
            _ => {}
        }
    }
    let mut value = value.sorted();
    respell(&mut value);
    value.to_string()
}
