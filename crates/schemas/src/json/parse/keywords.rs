//! Reads the keywords of one subschema. Unknown keywords are annotations, as all drafts say.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::references::Reference;
use super::{Draft, MAX_SUBSCHEMAS, Parser};
use crate::json::clip;
use crate::json::decimal::Decimal;
use crate::json::model::{ANY, Bound, Id, LIMITS, Limit, NEVER, Node, Property, Types, identity};
use crate::json::pattern::Pattern;
use crate::ordered::Json;

/// Keywords that are checked only from a draft on, or never. Clients differ on them.
const CHECKED_SINCE: [(&str, Option<Draft>); 19] = [
    ("const", Some(Draft::V6)),
    ("contains", Some(Draft::V6)),
    ("propertyNames", Some(Draft::V6)),
    ("if", Some(Draft::V7)),
    ("then", Some(Draft::V7)),
    ("else", Some(Draft::V7)),
    ("$recursiveRef", Some(Draft::V2019)),
    ("dependentRequired", Some(Draft::V2019)),
    ("dependentSchemas", Some(Draft::V2019)),
    ("maxContains", Some(Draft::V2019)),
    ("minContains", Some(Draft::V2019)),
    ("unevaluatedItems", Some(Draft::V2019)),
    ("unevaluatedProperties", Some(Draft::V2019)),
    ("$dynamicRef", Some(Draft::V2020)),
    ("prefixItems", Some(Draft::V2020)),
    ("format", None),
    ("contentEncoding", None),
    ("contentMediaType", None),
    ("contentSchema", None),
];

/// The subschema that is being read.
#[derive(Clone, Copy)]
struct Scope<'a> {
    schema: &'a Json,
    id: Id,
    resource: usize,
    draft: Draft,
}

impl<'a> Parser<'a> {
    pub(super) fn read_at(&mut self, step: &str, schema: &'a Json, resource: usize) -> Result<Id, String> {
        self.location.push(clip(step));
        let id = self.read_schema(schema, resource)?;
        self.location.pop();
        Ok(id)
    }

    pub(super) fn read_schema(&mut self, schema: &'a Json, resource: usize) -> Result<Id, String> {
        let members = match schema {
            Json::Bool(false) => return Ok(NEVER),
            Json::Bool(true) => return Ok(ANY),
            Json::Object(members) if members.is_empty() => return Ok(ANY),
            Json::Object(members) => members,
            _ => return Err("a schema must be an object or a boolean".to_owned()),
        };
        if let Some(id) = self.known.get(&std::ptr::from_ref(schema)) {
            return Ok(*id);
        }
        let id = self.add_node(schema)?;
        let resource = self.identify(schema, id, resource)?;
        self.resource_of.insert(id, resource);
        let scope = Scope { schema, id, resource, draft: self.resources[resource].draft };
        let only_reference = scope.draft <= Draft::V7 && schema.get("$ref").is_some();
        let is_named = scope.draft != Draft::Unnamed;
        for (keyword, value) in members {
            if only_reference && !counts_beside_reference(keyword, scope.draft) {
                continue;
            }
            self.location.push(clip(keyword));
            match CHECKED_SINCE.iter().find(|(name, _)| name == keyword) {
                Some((name, since)) if since.is_none_or(|since| is_named && scope.draft < since) => {
                    let text = identity(value);
                    self.count_text(id, text.len())?;
                    self.graph[id].asserts.unchecked.insert(name, text);
                }
                _ => self.read_keyword(scope, keyword, value)?,
            }
            self.location.pop();
        }
        Ok(id)
    }

    fn add_node(&mut self, schema: &Json) -> Result<Id, String> {
        if self.known.len() == MAX_SUBSCHEMAS {
            return Err(format!("the schema has more than {MAX_SUBSCHEMAS} subschemas"));
        }
        self.known.insert(schema, self.graph.len());
        self.graph.push(Node::default());
        Ok(self.graph.len() - 1)
    }

    fn count_text(&mut self, id: Id, bytes: usize) -> Result<(), String> {
        self.graph[id].size += bytes;
        self.count_copy(bytes)
    }

    fn read_keyword(&mut self, scope: Scope<'a>, keyword: &str, value: &'a Json) -> Result<(), String> {
        let Scope { schema, id, resource, draft } = scope;
        match keyword {
            "allOf" | "anyOf" | "oneOf" | "prefixItems" => self.read_list(scope, keyword, value),
            "items" if matches!(value, Json::Array(_)) && draft < Draft::V2020 => self.read_list(scope, keyword, value),
            "additionalItems" if !matches!(schema.get("items"), Some(Json::Array(_))) => Ok(()),
            "definitions" | "$defs" | "properties" | "patternProperties" => self.read_map(scope, keyword, value),
            "dependencies" | "dependentSchemas" | "dependentRequired" => self.read_map(scope, keyword, value),
            "not"
            | "if"
            | "then"
            | "else"
            | "items"
            | "additionalItems"
            | "unevaluatedItems"
            | "contains"
            | "additionalProperties"
            | "unevaluatedProperties"
            | "propertyNames" => {
                let target = self.read_schema(value, resource)?;
                link(&mut self.graph[id], scope, keyword, target);
                Ok(())
            }
            "$ref" | "$recursiveRef" | "$dynamicRef" => {
                let text = string(value)?;
                self.unresolved.push_back(Reference { from: id, resource, text, dynamic: keyword != "$ref" });
                Ok(())
            }
            _ => self.read_assertion(scope, keyword, value),
        }
    }

    fn read_list(&mut self, scope: Scope<'a>, keyword: &str, value: &'a Json) -> Result<(), String> {
        let mut list = Vec::new();
        for (index, schema) in array(value)?.iter().enumerate() {
            list.push(self.read_at(&index.to_string(), schema, scope.resource)?);
        }
        let node = &mut self.graph[scope.id];
        match keyword {
            "items" | "prefixItems" => node.prefix_items = list,
            _ if list.is_empty() => return Err("it must have at least one schema".to_owned()),
            "allOf" => node.all_of = list,
            "anyOf" => node.any_of = list,
            _ => node.one_of = list,
        }
        Ok(())
    }

    fn read_map(&mut self, scope: Scope<'a>, keyword: &str, value: &'a Json) -> Result<(), String> {
        let Json::Object(members) = value else { return Err("it must be an object".to_owned()) };
        for (position, (name, member)) in members.iter().enumerate() {
            if keyword == "dependentRequired" || (keyword == "dependencies" && matches!(member, Json::Array(_))) {
                let names = self.read_names(scope.id, member)?;
                self.count_text(scope.id, name.len())?;
                self.graph[scope.id].asserts.dependent_required.entry(name.clone()).or_default().extend(names);
                continue;
            }
            let schema = self.read_at(name, member, scope.resource)?;
            match keyword {
                "properties" => {
                    self.graph[scope.id].properties.insert(name.clone(), Property { schema, position });
                }
                "patternProperties" => {
                    let pattern = self.read_pattern(name)?;
                    self.graph[scope.id].pattern_properties.push((pattern, schema));
                }
                "definitions" | "$defs" => {}
                _ if self.graph[scope.id].dependent_schemas.insert(name.clone(), schema).is_some() => {
                    return Err(format!("{} is in both dependencies and dependentSchemas", clip(name)));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn read_assertion(&mut self, scope: Scope<'a>, keyword: &str, value: &'a Json) -> Result<(), String> {
        let id = scope.id;
        match keyword {
            "default" => self.graph[id].has_default = true,
            "type" => self.graph[id].asserts.types = types(value)?,
            "enum" => self.read_values(id, array(value)?)?,
            "const" => self.read_values(id, std::slice::from_ref(value))?,
            "required" => self.graph[id].asserts.required = self.read_names(id, value)?,
            "pattern" => self.graph[id].asserts.pattern = Some(self.read_pattern(string(value)?)?),
            "uniqueItems" => self.graph[id].asserts.unique_items = boolean(value)?,
            "minContains" => self.graph[id].asserts.min_contains = Some(count(value)?),
            "maxContains" => self.graph[id].asserts.max_contains = Some(count(value)?),
            "multipleOf" if number(value)? <= Decimal::ZERO => return Err("it must be greater than 0".to_owned()),
            "multipleOf" => self.graph[id].asserts.multiple_of = Some(number(value)?),
            "exclusiveMaximum" | "exclusiveMinimum" if scope.draft == Draft::V4 => drop(boolean(value)?),
            _ => {
                if let Some(limit) = LIMITS.iter().find(|limit| limit.keyword == keyword) {
                    let bounds = &mut self.graph[id].asserts.bounds;
                    bounds.push(bound(scope, limit, value)?);
                    bounds.sort_by_key(|bound| bound.limit.keyword);
                }
            }
        }
        Ok(())
    }

    fn read_values(&mut self, id: Id, values: &[Json]) -> Result<(), String> {
        let mut values: BTreeMap<_, _> = values.iter().map(|value| (identity(value), Types::of(value))).collect();
        self.count_text(id, values.keys().map(|text| text.len() + 8).sum())?;
        if let Some(earlier) = &self.graph[id].asserts.values {
            values.retain(|text, _| earlier.contains_key(text));
        }
        self.graph[id].asserts.values = Some(values);
        Ok(())
    }

    fn read_names(&mut self, id: Id, value: &Json) -> Result<BTreeSet<String>, String> {
        let names: Option<BTreeSet<_>> = array(value)?.iter().map(|name| name.as_str().map(str::to_owned)).collect();
        let names = names.ok_or("it must list names of properties")?;
        self.count_text(id, names.iter().map(|name| name.len() + 8).sum())?;
        Ok(names)
    }

    fn read_pattern(&mut self, text: &'a str) -> Result<Arc<Pattern>, String> {
        if let Some(pattern) = self.patterns.get(text) {
            return Ok(pattern.clone());
        }
        let pattern = Pattern::new(text).map_err(|why| format!("the pattern {} cannot be used: {why}", clip(text)))?;
        Ok(self.patterns.entry(text).or_insert(Arc::new(pattern)).clone())
    }
}

fn counts_beside_reference(keyword: &str, draft: Draft) -> bool {
    let is_constraint = keyword == "pattern" || LIMITS.iter().any(|limit| limit.keyword == keyword);
    matches!(keyword, "$ref" | "definitions" | "$defs" | "default") || (draft == Draft::Unnamed && is_constraint)
}

fn link(node: &mut Node, scope: Scope<'_>, keyword: &str, target: Id) {
    match keyword {
        "then" | "else" if scope.schema.get("if").is_none() => {}
        "if" => node.condition.get_or_insert([ANY; 3])[0] = target,
        "then" => node.condition.get_or_insert([ANY; 3])[1] = target,
        "else" => node.condition.get_or_insert([ANY; 3])[2] = target,
        "not" => node.not = Some(target),
        "items" | "additionalItems" => node.additional_items = Some(target),
        "unevaluatedItems" => node.unevaluated_items = Some(target),
        "contains" => (node.contains, node.contains_evaluates) = (Some(target), scope.draft == Draft::V2020),
        "additionalProperties" => node.additional_properties = Some(target),
        "unevaluatedProperties" => node.unevaluated_properties = Some(target),
        _ => node.property_names = Some(target),
    }
}

fn bound(scope: Scope<'_>, limit: &'static Limit, value: &Json) -> Result<Bound, String> {
    if limit.types != Types::NUMBER {
        return Ok(Bound { limit, value: count(value)? });
    }
    // In draft 4, a flag beside the bound makes it exclusive.
    let flagged = LIMITS.iter().find(|other| {
        other.exclusive && other.upper == limit.upper && scope.schema.get(other.keyword) == Some(&Json::Bool(true))
    });
    Ok(Bound { limit: flagged.unwrap_or(limit), value: number(value)? })
}

fn types(value: &Json) -> Result<Types, String> {
    let names = array(value).ok().filter(|names| !names.is_empty()).unwrap_or(std::slice::from_ref(value));
    names.iter().try_fold(Types::NONE, |types, name| match name.as_str().and_then(Types::named) {
        Some(named) => Ok(types | named),
        None => Err(format!("{} is not a type of JSON Schema", clip(&name.to_string()))),
    })
}

fn array(value: &Json) -> Result<&[Json], &'static str> {
    if let Json::Array(items) = value { Ok(items) } else { Err("it must be an array") }
}

fn string(value: &Json) -> Result<&str, &'static str> {
    value.as_str().ok_or("it must be a string")
}

fn boolean(value: &Json) -> Result<bool, &'static str> {
    if let Json::Bool(flag) = value { Ok(*flag) } else { Err("it must be true or false") }
}

fn number(value: &Json) -> Result<Decimal, &'static str> {
    if let Json::Number(text) = value { Ok(Decimal::parse(text)) } else { Err("it must be a number") }
}

fn count(value: &Json) -> Result<Decimal, &'static str> {
    let count = number(value).ok().filter(|count| count.is_integer() && *count >= Decimal::ZERO);
    count.ok_or("it must be an integer, 0 or more")
}
