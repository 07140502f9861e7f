//! A sample value. It follows types, constants, bounds and formats, but not keywords such as `pattern` and `not`.

use std::collections::BTreeSet;

use super::JsonSchema;
use super::decimal::Decimal;
use super::model::{ANY, Bound, Graph, Id, Node, ROOT, Types};
use crate::format::MAX_PAYLOAD_DEPTH;
use crate::ordered::Json;
use crate::sample::{DATE, MAX_LENGTH, TIMESTAMP, UUID, Walk};

/// How many schemas that apply to the same value are considered.
const MAX_SCHEMAS: usize = 16;

impl JsonSchema {
    pub(crate) fn sample(&self) -> Option<Json> {
        value(&self.graph, ROOT, &mut Walk::default())
    }
}

fn value(graph: &Graph, id: Id, walk: &mut Walk) -> Option<Json> {
    let built = walk.enter(graph[id].alias_of.unwrap_or(id), &|walk| of_nodes(graph, &applicable(graph, id), walk));
    built.or_else(|| graph[id].possible.overlaps(Types::NULL).then_some(Json::Null))
}

/// The schema, the schemas that it includes, and one alternative of each choice.
fn applicable(graph: &Graph, id: Id) -> Vec<&Node> {
    let mut nodes = vec![&graph[id]];
    for index in 0..MAX_SCHEMAS {
        let Some(node) = nodes.get(index).copied() else { break };
        let choose = |ids: &Vec<Id>| ids.iter().copied().find(|id| graph[*id].possible.overlaps(!Types::NULL));
        let included = node.conjuncts().chain(choose(&node.any_of)).chain(choose(&node.one_of));
        nodes.extend(included.take(MAX_SCHEMAS - nodes.len()).map(|id| &graph[id]));
    }
    nodes
}

fn of_nodes(graph: &Graph, nodes: &[&Node], walk: &mut Walk) -> Option<Json> {
    let types = nodes.iter().fold(Types::ALL, |types, node| types & node.possible);
    if let Some(values) = nodes.iter().find_map(|node| node.asserts.values.as_ref()) {
        let (text, _) = values.iter().find(|(_, of)| types.overlaps(**of))?;
        return Json::parse(&walk.copy(text)?, MAX_PAYLOAD_DEPTH).ok();
    }
    let has_members = nodes.iter().any(|node| !node.properties.is_empty() || !node.asserts.required.is_empty());
    let preferred = if has_members { Types::OBJECT } else { Types::STRING };
    let kinds = [preferred, Types::STRING, Types::NUMBER, Types::BOOLEAN, Types::OBJECT, Types::ARRAY];
    let kind = kinds.into_iter().find(|kind| types.overlaps(*kind))?;
    let bounds = Vec::from_iter(nodes.iter().flat_map(|node| &node.asserts.bounds).filter(|it| it.limit.types == kind));
    let length = |wanted: usize| Some(within(&bounds, wanted as f64, 1.0)? as usize).filter(|it| *it <= MAX_LENGTH);
    Some(match kind {
        Types::STRING => {
            let text = text_for(nodes);
            Json::String(walk.copy(&String::from_iter(text.chars().cycle().take(length(text.len())?)))?)
        }
        Types::NUMBER => {
            let step = nodes.iter().find_map(|node| to_float(node.asserts.multiple_of?)).unwrap_or(1.0);
            Json::Number(within(&bounds, 0.0, step)?.to_string())
        }
        Types::BOOLEAN => Json::Bool(false),
        Types::OBJECT => of_object(graph, nodes, walk)?,
        _ => {
            let count = length(nodes.iter().map(|node| node.prefix_items.len()).fold(1, usize::max))?;
            let item = |index| nodes.iter().find_map(|node| node.item(index).or(node.contains)).unwrap_or(ANY);
            Json::Array((0..count).map_while(|index| value(graph, item(index), walk)).collect())
        }
    })
}

fn of_object(graph: &Graph, nodes: &[&Node], walk: &mut Walk) -> Option<Json> {
    let mut members = Vec::new();
    let mut seen = BTreeSet::new();
    for node in nodes {
        let mut names = Vec::from_iter(node.properties.keys());
        names.sort_by_key(|name| node.properties[*name].position);
        for name in names.into_iter().chain(&node.asserts.required).filter(|name| seen.insert(*name)) {
            let id = nodes.iter().find_map(|node| node.declared(name)).or(node.additional_properties);
            match value(graph, id.unwrap_or(ANY), walk) {
                Some(json) => members.push((walk.copy(name)?, json)),
                None if nodes.iter().any(|node| node.asserts.required.contains(name)) => return None,
                None => {}
            }
        }
    }
    Some(Json::Object(members))
}

fn text_for(nodes: &[&Node]) -> &'static str {
    match nodes.iter().find_map(|node| node.asserts.unchecked.get("format")).map(|it| it.trim_matches('"')) {
        Some("date-time") => TIMESTAMP,
        Some("date") => DATE,
        Some("time") => "14:30:00Z",
        Some("uuid") => UUID,
        Some("email") => "name@example.com",
        Some("uri") => "https://example.com/",
        _ => "text",
    }
}

/// The first that the bounds admit: `wanted`, a multiple of `step` next to a bound, or the bounds' mean.
fn within(bounds: &[&Bound], wanted: f64, step: f64) -> Option<f64> {
    let limits = Vec::from_iter(bounds.iter().filter_map(|bound| to_float(bound.value)));
    let nearby = limits.iter().flat_map(|limit| [0.0, 1.0, -1.0].map(|by| ((limit / step).round() + by) * step));
    // In binary floating point, 3 * 0.1 is not a multiple of 0.1.
    let places = step.to_string().split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let nearby = nearby.filter_map(|number| format!("{number:.places$}").parse::<f64>().ok());
    let mean = limits.iter().sum::<f64>() / limits.len() as f64;
    let mut candidates = [wanted].into_iter().chain(nearby).chain([mean]).filter(|number| number.is_finite());
    candidates.find(|number| bounds.iter().all(|bound| bound.admits(Decimal::parse(&number.to_string()))))
}

fn to_float(decimal: Decimal) -> Option<f64> {
    decimal.to_string().parse().ok()
}
