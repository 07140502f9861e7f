//! Reads Avro's binary encoding, to check it or to show it in Avro's JSON encoding.

use std::fmt::{self, Display, Write};

use super::fault::{Fault, quote};
use super::model::{Kind, Model, Record, TypeId, Union};
use super::text;
use crate::format::MAX_PAYLOAD_DEPTH;
use crate::memory::max_output_bytes;
use crate::ordered::Quoted;
use crate::readable::decimal::Decimal;
use crate::readable::logical::Logical;
use crate::readable::{Notation, uuid};

/// Nulls and empty records take no bytes, so a payload's size does not bound their number. It may
/// have this many, and [`EMPTY_VALUES_PER_BYTE`] more for each of its bytes.
const EMPTY_VALUES: usize = 1000;
const EMPTY_VALUES_PER_BYTE: usize = 8;

/// Allocates only for a fault.
pub(super) fn validate(model: &Model, payload: &[u8]) -> Result<(), Fault> {
    read(model, payload, Notation::Standard, ())
}

pub(super) fn decode(model: &Model, payload: &[u8], notation: Notation) -> Result<String, Fault> {
    read(model, payload, notation, JsonText(String::new(), max_output_bytes(payload.len()))).map(|json| json.0)
}

/// The branch that a payload of a union has.
pub(super) fn branch_of(union: &Union, payload: &[u8]) -> Option<TypeId> {
    Input(payload).choice(&union.branches, "branches").ok().copied()
}

fn read<O: Output>(model: &Model, payload: &[u8], notation: Notation, mut output: O) -> Result<O, Fault> {
    // Serializers write a schema that is just `bytes` without a length.
    if matches!(model[model.root].kind, Kind::Bytes) {
        let logical = model[model.root].logical.filter(|_| notation == Notation::Readable);
        match logical.and_then(|logical| logical_bytes(logical, payload)) {
            Some(json) => output.put(json)?,
            None => output.put(Latin1(payload))?,
        }
        return Ok(output);
    }
    let empty_values_left = EMPTY_VALUES + payload.len() * EMPTY_VALUES_PER_BYTE;
    let mut reader = Reader { model, notation, input: Input(payload), output, empty_values_left };
    reader.value(model.root, 0)?;
    match reader.input.0.len() {
        0 => Ok(reader.output),
        extra => Err(Fault::new(format!("the value ends after {} of {} bytes", payload.len() - extra, payload.len()))),
    }
}

trait Output {
    fn put(&mut self, text: impl Display) -> Result<(), Fault>;
}

impl Output for () {
    fn put(&mut self, _: impl Display) -> Result<(), Fault> {
        Ok(())
    }
}

/// With the most bytes that it may have.
struct JsonText(String, usize);

impl Write for JsonText {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > self.1 { Err(fmt::Error) } else { self.0.write_str(text) }
    }
}

impl Output for JsonText {
    fn put(&mut self, text: impl Display) -> Result<(), Fault> {
        write!(self, "{text}").map_err(|_| Fault::limit(format!("the JSON has more than {} bytes", self.1)))
    }
}

/// Bytes as a JSON string with one character for each.
struct Latin1<'a>(&'a [u8]);

impl Display for Latin1<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_char('"')?;
        self.0.iter().try_for_each(|&byte| match char::from(byte) {
            special @ ('"' | '\\') => write!(f, "\\{special}"),
            control if control.is_control() => write!(f, "\\u{byte:04X}"),
            plain => f.write_char(plain),
        })?;
        f.write_char('"')
    }
}

struct Float<T>(T);

impl<T: Copy + Into<f64> + fmt::Debug> Display for Float<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match text::non_finite_name(self.0.into()) {
            Some(name) => write!(f, "\"{name}\""),
            None => write!(f, "{:?}", self.0),
        }
    }
}

/// The bytes that are still to be read.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], Fault> {
        self.0.split_off(..length).ok_or_else(ends_early)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or_else(ends_early)?;
        self.0 = rest;
        Ok(*bytes)
    }

    /// A zigzag varint of at most so many bits.
    fn varint(&mut self, bits: u32) -> Result<i64, Fault> {
        let (mut zigzag, mut shift) = (0u64, 0);
        loop {
            let [byte] = self.array()?;
            if bits - shift < 7 && byte >> (bits - shift) != 0 {
                return Err(Fault::new(format!("a number has more than {bits} bits")));
            }
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
            }
            shift += 7;
        }
    }

    fn length(&mut self) -> Result<usize, Fault> {
        let length = self.varint(64)?;
        usize::try_from(length).map_err(|_| Fault::new(format!("a length is {length}")))
    }

    fn bytes(&mut self) -> Result<&'a [u8], Fault> {
        let length = self.length()?;
        self.take(length)
    }

    fn string(&mut self) -> Result<&'a str, Fault> {
        str::from_utf8(self.bytes()?).map_err(|_| Fault::new("a string is not UTF-8"))
    }

    fn choice<'c, T>(&mut self, choices: &'c [T], plural: &str) -> Result<&'c T, Fault> {
        let index = self.varint(32)?;
        let choice = usize::try_from(index).ok().and_then(|index| choices.get(index));
        choice.ok_or_else(|| Fault::new(format!("the index is {index}, but there are {} {plural}", choices.len())))
    }

    /// The JSON for a logical type. `None` if the value has to be shown as its underlying type.
    fn logical(&mut self, logical: Logical, kind: &Kind) -> Option<String> {
        match (logical, kind) {
            (Logical::Time(temporal), _) => {
                let count = self.varint(if matches!(kind, Kind::Int) { 32 } else { 64 }).ok()?;
                Some(format!("\"{}\"", temporal.show(count)?))
            }
            (Logical::VariableScaleDecimal, _) => {
                let scale = self.varint(32).ok()?.try_into().ok()?;
                Some(Decimal::from_bytes(self.bytes().ok()?, scale)?.to_string())
            }
            (_, Kind::Bytes) => logical_bytes(logical, self.bytes().ok()?),
            (_, Kind::Fixed(size)) => logical_bytes(logical, self.take(*size).ok()?),
            _ => None,
        }
    }
}

fn logical_bytes(logical: Logical, bytes: &[u8]) -> Option<String> {
    let mut inner = Input(bytes);
    let (unscaled, scale) = match logical {
        Logical::Uuid => return Some(format!("\"{}\"", uuid::show(bytes.try_into().ok()?))),
        Logical::Decimal { scale, .. } => (bytes, scale),
        Logical::BigDecimal => (inner.bytes().ok()?, inner.varint(32).ok()?.try_into().ok()?),
        Logical::VariableScaleDecimal | Logical::Time(_) => return None,
    };
    Some(Decimal::from_bytes(unscaled, scale)?.to_string())
}

fn ends_early() -> Fault {
    Fault::new("the payload ends too early")
}

struct Reader<'a, O> {
    model: &'a Model,
    notation: Notation,
    input: Input<'a>,
    output: O,
    empty_values_left: usize,
}

impl<O: Output> Reader<'_, O> {
    fn value(&mut self, id: TypeId, depth: usize) -> Result<(), Fault> {
        if depth > MAX_PAYLOAD_DEPTH {
            return Err(Fault::too_deep());
        }
        if self.notation == Notation::Readable
            && let Some(logical) = self.model[id].logical
        {
            let mut ahead = Input(self.input.0);
            if let Some(json) = ahead.logical(logical, &self.model[id].kind) {
                self.input = ahead;
                return self.output.put(json);
            }
        }
        let bytes_before = self.input.0.len();
        match &self.model[id].kind {
            Kind::Null => self.output.put("null"),
            Kind::Boolean => match self.input.array()? {
                [byte @ (0 | 1)] => self.output.put(byte == 1),
                [byte] => Err(Fault::new(format!("a boolean is {byte}"))),
            },
            Kind::Int => self.output.put(self.input.varint(32)?),
            Kind::Long => self.output.put(self.input.varint(64)?),
            Kind::Float => self.output.put(Float(f32::from_le_bytes(self.input.array()?))),
            Kind::Double => self.output.put(Float(f64::from_le_bytes(self.input.array()?))),
            Kind::Bytes => self.output.put(Latin1(self.input.bytes()?)),
            Kind::Fixed(size) => self.output.put(Latin1(self.input.take(*size)?)),
            Kind::String => self.output.put(Quoted(self.input.string()?)),
            Kind::Enum(choice) => self.output.put(Quoted(self.input.choice(&choice.symbols, "symbols")?.as_str())),
            Kind::Union(union) => self.union(union, depth),
            Kind::Record(record) => self.record(record, depth),
            Kind::Array(item) => self
                .blocks(['[', ']'], |this, index| this.value(*item, depth + 1).map_err(|fault| fault.in_item(index))),
            Kind::Map(item) => self.blocks(['{', '}'], |this, _| {
                let key = this.input.string()?;
                this.key(key)?;
                this.value(*item, depth + 1).map_err(|fault| fault.in_item(quote(key)))
            }),
        }?;
        if self.input.0.len() == bytes_before {
            self.empty_values_left = self.empty_values_left.checked_sub(1).ok_or_else(|| {
                Fault::limit(format!(
                    "too many values take no bytes: the limit is {EMPTY_VALUES}, and {EMPTY_VALUES_PER_BYTE} for \
                     each byte of the payload"
                ))
            })?;
        }
        Ok(())
    }

    fn key(&mut self, key: &str) -> Result<(), Fault> {
        self.output.put(Quoted(key))?;
        self.output.put(':')
    }

    fn union(&mut self, union: &Union, depth: usize) -> Result<(), Fault> {
        let id = *self.input.choice(&union.branches, "branches")?;
        let branch = &self.model[id];
        if matches!(branch.kind, Kind::Null) {
            return self.output.put("null");
        }
        if self.notation == Notation::Readable && union.is_optional() {
            return self.value(id, depth + 1);
        }
        self.output.put('{')?;
        self.key(branch.tag())?;
        self.value(id, depth + 1)?;
        self.output.put('}')
    }

    fn record(&mut self, record: &Record, depth: usize) -> Result<(), Fault> {
        self.output.put('{')?;
        for (index, field) in record.fields.iter().enumerate() {
            if index > 0 {
                self.output.put(',')?;
            }
            self.key(&field.name)?;
            self.value(field.type_id, depth + 1).map_err(|fault| fault.in_field(&field.name))?;
        }
        self.output.put('}')
    }

    /// Arrays and maps are blocks of items, up to an empty one. A negative count is followed by
    /// the block's size.
    fn blocks(
        &mut self,
        [open, close]: [char; 2],
        item: impl Fn(&mut Self, usize) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.output.put(open)?;
        let mut index = 0;
        loop {
            let count = self.input.varint(64)?;
            if count == 0 {
                return self.output.put(close);
            }
            let size = if count < 0 { Some(self.input.length()?) } else { None };
            let bytes_before = self.input.0.len();
            for _ in 0..count.unsigned_abs() {
                if index > 0 {
                    self.output.put(',')?;
                }
                item(self, index)?;
                index += 1;
            }
            let actual = bytes_before - self.input.0.len();
            if let Some(size) = size.filter(|&size| size != actual) {
                return Err(Fault::new(format!("a block announces {size} bytes and has {actual}")));
            }
        }
    }
}
