//! Finds the logical types of a schema, for the readable notation.

use super::model::{Kind, Type};
use crate::readable::logical::Logical;

pub(super) fn annotate(types: &mut [Type]) {
    for id in 0..types.len() {
        types[id].logical = declared(&types[id]).filter(|logical| fits(*logical, &types[id].kind, types));
    }
}

fn declared(of: &Type) -> Option<Logical> {
    let attribute = |name: &str| of.attributes.iter().find(|(key, _)| key == name).map(|(_, value)| value);
    let text = |name: &str| attribute(name)?.as_str();
    let standard =
        text("logicalType").and_then(|name| Logical::named(name, attribute("scale"), attribute("precision")));
    standard.or_else(|| Logical::of_connect(text("connect.name").unwrap_or(of.tag()), attribute("connect.parameters")))
}

/// Avro ignores a logical type on the wrong underlying type.
fn fits(logical: Logical, kind: &Kind, types: &[Type]) -> bool {
    match (logical, kind) {
        (Logical::Decimal { .. }, Kind::Bytes | Kind::Fixed(_))
        | (Logical::BigDecimal, Kind::Bytes)
        | (Logical::Time(_), Kind::Int | Kind::Long)
        | (Logical::Uuid, Kind::String | Kind::Fixed(16)) => true,
        (Logical::VariableScaleDecimal, Kind::Record(record)) => {
            record.fields.iter().map(|field| types[field.type_id].kind.name()).eq(["int", "bytes"])
        }
        _ => false,
    }
}
