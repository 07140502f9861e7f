//! Writes Avro's binary encoding from JSON. A union's value is `{"tag": value}`, or the bare value
//! if only one branch takes it.

use raftsman_types::listed;

use super::decimals::{Decimals, is_binary};
use super::fault::{Fault, MAX_LISTED, quote, summary};
use super::model::{Kind, Model, Record, TypeId, Union};
use super::text;
use crate::format::MAX_PAYLOAD_DEPTH;
use crate::memory::max_output_bytes;
use crate::ordered::Json;
use crate::readable::decimal::Decimal;
use crate::readable::logical::Logical;
use crate::readable::{Notation, uuid};

/// Defaults within defaults, and bare values of unions of similar records, make the work
/// exponential. It may take this many steps, and [`STEPS_PER_BYTE`] more for each byte of JSON.
const STEPS: usize = 500_000;
const STEPS_PER_BYTE: usize = 16;

/// How much of a string or a number counts as a step.
const BYTES_PER_STEP: usize = 16;

pub(super) fn write(
    model: &Model,
    value: &Json,
    json_bytes: usize,
    notation: Notation,
) -> (Result<Vec<u8>, Fault>, Decimals) {
    let mut writer = Writer {
        model,
        output: Vec::new(),
        max_bytes: max_output_bytes(json_bytes),
        steps_left: STEPS + json_bytes * STEPS_PER_BYTE,
        decimals: Decimals::default(),
    };
    if let Err(fault) = writer.value(model.root, value, Context { depth: 0, is_default: false, notation }) {
        return (Err(fault), writer.decimals);
    }
    // Serializers write a schema that is just `bytes` without a length.
    if matches!(model[model.root].kind, Kind::Bytes) {
        let last_of_length = writer.output.iter().take_while(|byte| **byte >= 0x80).count();
        writer.output.drain(..=last_of_length);
    }
    (Ok(writer.output), writer.decimals)
}

#[derive(Clone, Copy)]
struct Context {
    depth: usize,
    /// In a default, unions have no tags and mean their first branch that fits, and unknown fields
    /// are ignored.
    is_default: bool,
    notation: Notation,
}

struct Writer<'a> {
    model: &'a Model,
    output: Vec<u8>,
    max_bytes: usize,
    steps_left: usize,
    decimals: Decimals,
}

impl Writer<'_> {
    fn spend(&mut self, steps: usize) -> Result<(), Fault> {
        if self.output.len() > self.max_bytes {
            return Err(Fault::limit(format!("the payload has more than {} bytes", self.max_bytes)));
        }
        self.steps_left = self.steps_left.checked_sub(steps).ok_or_else(|| {
            Fault::limit("encoding takes too many steps; tag the values of unions, and rely on fewer defaults")
        })?;
        Ok(())
    }

    fn value(&mut self, id: TypeId, value: &Json, context: Context) -> Result<(), Fault> {
        if context.depth > MAX_PAYLOAD_DEPTH {
            return Err(Fault::too_deep());
        }
        let length = if let Json::String(text) | Json::Number(text) = value { text.len() } else { 0 };
        self.spend(1 + length / BYTES_PER_STEP)?;
        let expected = &self.model[id];
        if context.notation == Notation::Readable
            && let Some(logical) = expected.logical
            && let Json::String(text) | Json::Number(text) = value
            // A time can also be given as the stored integer.
            && !matches!((logical, value), (Logical::Time(_), Json::Number(_)))
            && !is_raw(logical, &expected.kind, text)
        {
            return self
                .logical(logical, &expected.kind, text)
                .map_err(|why| Fault::new(format!("{why} (found {})", summary(value))));
        }
        if let (Some(logical), Json::String(text), false) = (expected.logical, value, context.is_default)
            && let Ok(bytes) = latin1(text)
        {
            self.decimals.note(logical, text, &bytes);
        }
        let misfit = || Fault::new(format!("expected {}, found {}", expected.describe(), summary(value)));
        let inner = Context { depth: context.depth + 1, ..context };
        match (&expected.kind, value) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Bool(value)) => self.output.push(u8::from(*value)),
            (Kind::Int, Json::Number(digits)) => self.long(digits.parse::<i32>().map_err(|_| misfit())?.into()),
            (Kind::Long, Json::Number(digits)) => self.long(digits.parse().map_err(|_| misfit())?),
            (Kind::Float, _) => {
                let number = float(value, f32::is_finite).ok_or_else(misfit)?;
                self.output.extend(number.to_le_bytes());
            }
            (Kind::Double, _) => {
                let number = float(value, f64::is_finite).ok_or_else(misfit)?;
                self.output.extend(number.to_le_bytes());
            }
            (Kind::String, Json::String(text)) => self.bytes(text.as_bytes()),
            (Kind::Bytes, Json::String(text)) => self.bytes(&latin1(text)?),
            (Kind::Fixed(size), Json::String(text)) => match latin1(text)? {
                bytes if bytes.len() == *size => self.output.extend(bytes),
                bytes => return Err(Fault::new(format!("expected {size} bytes, found {}", bytes.len()))),
            },
            (Kind::Enum(choice), Json::String(symbol)) => self.count(*choice.positions.get(symbol).ok_or_else(misfit)?),
            (Kind::Array(item), Json::Array(items)) => self.block(items, |this, index, value| {
                this.value(*item, value, inner).map_err(|fault| fault.in_item(index))
            })?,
            (Kind::Map(item), Json::Object(members)) => self.block(members, |this, _, (key, value)| {
                this.spend(key.len() / BYTES_PER_STEP)?;
                this.bytes(key.as_bytes());
                this.value(*item, value, inner).map_err(|fault| fault.in_item(quote(key)))
            })?,
            (Kind::Record(record), Json::Object(members)) => self.record(record, members, inner)?,
            (Kind::Union(union), Json::Null) => self.bare(union, value, context)?,
            (Kind::Union(union), _) => self.union(union, value, inner)?,
            _ => return Err(misfit()),
        }
        Ok(())
    }

    fn logical(&mut self, logical: Logical, kind: &Kind, text: &str) -> Result<(), String> {
        let decimal = || Decimal::parse(text).ok_or_else(|| format!("expected {}", Decimal::EXPECTED));
        let with_own_scale = || decimal().and_then(|it| Ok((it.to_bytes(it.scale, None)?, i64::from(it.scale))));
        let uuid = || uuid::parse(text).ok_or_else(|| format!("expected {}", uuid::EXPECTED));
        match (logical, kind) {
            (Logical::Time(temporal), _) => self.long(temporal.parse(text)?),
            (Logical::Uuid, Kind::Fixed(_)) => self.output.extend(uuid()?),
            (Logical::Uuid, _) => {
                // Java requires the hyphens.
                let canonical = uuid::show(uuid()?);
                self.bytes(if text.eq_ignore_ascii_case(&canonical) { text } else { &canonical }.as_bytes());
            }
            (Logical::Decimal { scale, precision }, Kind::Fixed(size)) => {
                let unscaled = decimal()?.to_bytes(scale, precision)?;
                let padding = size.checked_sub(unscaled.len()).filter(|_| *size <= self.max_bytes);
                let padding = padding.ok_or_else(|| format!("the number cannot be stored in {size} bytes"))?;
                self.steps_left = self.steps_left.saturating_sub(padding / BYTES_PER_STEP);
                self.output
                    .extend(std::iter::repeat_n(if unscaled[0] < 0x80 { 0 } else { 0xff }, padding).chain(unscaled));
            }
            (Logical::Decimal { scale, precision }, _) => self.bytes(&decimal()?.to_bytes(scale, precision)?),
            (Logical::VariableScaleDecimal, _) => {
                let (unscaled, scale) = with_own_scale()?;
                self.long(scale);
                self.bytes(&unscaled);
            }
            (Logical::BigDecimal, _) => {
                let ((unscaled, scale), start) = (with_own_scale()?, self.output.len());
                self.bytes(&unscaled);
                self.long(scale);
                let both = self.output.split_off(start);
                self.bytes(&both);
            }
        }
        Ok(())
    }

    fn long(&mut self, number: i64) {
        let mut zigzag = ((number << 1) ^ (number >> 63)).cast_unsigned();
        while zigzag >= 0x80 {
            self.output.push(zigzag as u8 | 0x80);
            zigzag >>= 7;
        }
        self.output.push(zigzag as u8);
    }

    fn count(&mut self, count: usize) {
        self.long(count as i64);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.output.extend_from_slice(bytes);
    }

    fn block<T>(
        &mut self,
        items: &[T],
        write: impl Fn(&mut Self, usize, &T) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        if !items.is_empty() {
            self.count(items.len());
        }
        items.iter().enumerate().try_for_each(|(index, item)| write(self, index, item))?;
        self.count(0);
        Ok(())
    }

    fn record(&mut self, record: &Record, members: &[(String, Json)], context: Context) -> Result<(), Fault> {
        self.spend(record.fields.len() + members.len())?;
        let mut given = vec![None; record.fields.len()];
        for (key, value) in members {
            match record.positions.get(key) {
                Some(&position) => given[position] = Some(value),
                None if context.is_default => {}
                None => return Err(Fault::new(format!("there is no field {}", quote(key)))),
            }
        }
        for (field, value) in record.fields.iter().zip(given) {
            match (value, &field.default) {
                (Some(value), _) => self.value(field.type_id, value, context),
                (None, Some(default)) => self.value(
                    field.type_id,
                    default,
                    Context { is_default: true, notation: Notation::Standard, ..context },
                ),
                (None, None) => Err(Fault::new("the field is missing and has no default")),
            }
            .map_err(|fault| fault.in_field(&field.name))?;
        }
        Ok(())
    }

    fn union(&mut self, union: &Union, value: &Json, context: Context) -> Result<(), Fault> {
        if !context.is_default
            && let Json::Object(members) = value
            && let [(tag, tagged)] = members.as_slice()
            && let Some(&position) = union.positions.get(tag)
        {
            // The readable notation shows such a value without a tag, so that meaning comes first.
            if context.notation == Notation::Readable
                && union.is_optional()
                && self.try_branch(union, position, value, context)?.is_none()
            {
                return Ok(());
            }
            let Some(fault) = self.try_branch(union, position, tagged, context)? else { return Ok(()) };
            // It may be a bare record or map whose only key happens to be a tag.
            return self.bare(union, value, context).map_err(|other| if other.is_limit() { other } else { fault });
        }
        self.bare(union, value, context)
    }

    /// Writes a branch, or writes nothing and returns why the value does not fit it.
    fn try_branch(
        &mut self,
        union: &Union,
        position: usize,
        value: &Json,
        context: Context,
    ) -> Result<Option<Fault>, Fault> {
        let (start, decimals) = (self.output.len(), self.decimals.clone());
        self.count(position);
        match self.value(union.branches[position], value, context) {
            Err(fault) if !fault.is_limit() => {
                self.output.truncate(start);
                self.decimals = decimals;
                Ok(Some(fault))
            }
            result => result.map(|()| None),
        }
    }

    fn bare(&mut self, union: &Union, value: &Json, context: Context) -> Result<(), Fault> {
        self.spend(union.branches.len())?;
        let model = self.model;
        let mut chosen = None;
        let mut faults = Vec::new();
        for (position, &id) in union.branches.iter().enumerate() {
            if matches!(model[id].kind, Kind::Null) != matches!(value, Json::Null) {
                continue;
            }
            match (self.try_branch(union, position, value, context)?, chosen) {
                (Some(fault), _) => faults.push(fault),
                (None, _) if context.is_default => return Ok(()),
                (None, None) => chosen = Some(model[id].tag()),
                (None, Some(first)) => {
                    let (found, second) = (summary(value), model[id].tag());
                    return Err(Fault::new(format!(
                        "{found} fits both {first} and {second}; name the branch, as in {{\"{first}\": …}}"
                    )));
                }
            }
        }
        match (chosen, faults.pop()) {
            (Some(_), _) => Ok(()),
            (None, Some(only)) if faults.is_empty() => Err(only),
            (None, _) => {
                let tags = listed(union.branches.iter().map(|&id| model[id].tag()), MAX_LISTED);
                Err(Fault::new(format!("{} fits no branch of the union [{tags}]", summary(value))))
            }
        }
    }
}

/// Whether the text is bytes in Avro's JSON encoding, as scripts send them, and cannot be a typing mistake.
fn is_raw(logical: Logical, kind: &Kind, text: &str) -> bool {
    match (logical, kind) {
        (Logical::Uuid, Kind::Fixed(size)) => {
            text.chars().count() == *size && text.contains(|c: char| !c.is_ascii_hexdigit() && c != '-')
        }
        (_, Kind::Bytes | Kind::Fixed(_)) => is_binary(text),
        _ => false,
    }
}

/// A number that is too large for the type is rejected, not rounded to infinity.
fn float<T: std::str::FromStr + Copy>(value: &Json, is_finite: fn(T) -> bool) -> Option<T> {
    match value {
        Json::Number(digits) => digits.parse().ok().filter(|&number| is_finite(number)),
        Json::String(name) if text::is_non_finite(name) => name.parse().ok(),
        _ => None,
    }
}

fn latin1(text: &str) -> Result<Vec<u8>, Fault> {
    let bytes: Result<_, _> = text.chars().map(u8::try_from).collect();
    bytes.map_err(|_| Fault::new("bytes are written with one character each, from \\u0000 to \\u00FF"))
}
