//! Protobuf's wire format, without a schema.

use crate::format::MAX_PAYLOAD_DEPTH;

pub const MAX_FIELD_NUMBER: u32 = (1 << 29) - 1;
const END_GROUP: u64 = 4;
const TRUNCATED: &str = "the data ends in the middle of a value";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wire {
    Varint = 0,
    Fixed64 = 1,
    Bytes = 2,
    Group = 3,
    Fixed32 = 5,
}

/// One occurrence of a field. Depending on `wire`, it is in `bits` or in `bytes`.
#[derive(Clone, Copy)]
pub struct Value<'a> {
    pub wire: Wire,
    pub bits: u64,
    pub bytes: &'a [u8],
}

impl<'a> Value<'a> {
    /// Reads as the default of any type.
    pub const ZERO: Value<'static> = Value { wire: Wire::Varint, bits: 0, bytes: &[] };

    pub fn number(wire: Wire, bits: u64) -> Self {
        Value { wire, bits, bytes: &[] }
    }

    pub fn bytes(bytes: &'a [u8]) -> Self {
        Value { wire: Wire::Bytes, bits: 0, bytes }
    }

    pub fn is_zero(&self) -> bool {
        self.bits == 0 && self.bytes.is_empty()
    }

    pub fn put_field(&self, number: u32, out: &mut Vec<u8>) {
        put_varint(u64::from(number) << 3 | self.wire as u64, out);
        self.put(out);
        if self.wire == Wire::Group {
            put_varint(u64::from(number) << 3 | END_GROUP, out);
        }
    }

    /// Writes the value without a tag.
    pub fn put(&self, out: &mut Vec<u8>) {
        match self.wire {
            Wire::Varint => put_varint(self.bits, out),
            Wire::Fixed64 => out.extend(self.bits.to_le_bytes()),
            Wire::Fixed32 => out.extend((self.bits as u32).to_le_bytes()),
            Wire::Bytes => put_varint(self.bytes.len() as u64, out),
            Wire::Group => {}
        }
        out.extend_from_slice(self.bytes);
    }
}

pub fn put_varint(value: u64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint(value, out);
}

pub fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

pub fn unzigzag(bits: u64) -> i64 {
    (bits >> 1) as i64 ^ -((bits & 1) as i64)
}

/// Holds the bytes that are not read yet.
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub fn varint(&mut self) -> Result<u64, &'static str> {
        let mut value = 0;
        for (index, byte) in self.0.iter().take(10).enumerate() {
            value |= u64::from(byte & 0x7f) << (7 * index);
            if *byte < 0x80 {
                self.0 = &self.0[index + 1..];
                return Ok(value);
            }
        }
        Err(if self.0.len() < 10 { TRUNCATED } else { "a varint is longer than 10 bytes" })
    }

    /// The next field's number and value.
    pub fn field(&mut self) -> Result<Option<(u32, Value<'a>)>, &'static str> {
        if self.0.is_empty() {
            return Ok(None);
        }
        let value = match self.tag()? {
            (_, None) => return Err("a group ends that has not begun"),
            (number, Some(Wire::Group)) => (number, Value { wire: Wire::Group, bits: 0, bytes: self.group(number)? }),
            (number, Some(wire)) => (number, self.value(wire)?),
        };
        Ok(Some(value))
    }

    /// Reads a value that has no tag, or whose tag is read. A group's start has no bytes of its own.
    pub fn value(&mut self, wire: Wire) -> Result<Value<'a>, &'static str> {
        let little_endian = |bytes: &[u8]| bytes.iter().rev().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
        Ok(match wire {
            Wire::Varint => Value::number(wire, self.varint()?),
            Wire::Fixed64 => Value::number(wire, little_endian(self.take(8)?)),
            Wire::Fixed32 => Value::number(wire, little_endian(self.take(4)?)),
            Wire::Group => Value::number(wire, 0),
            Wire::Bytes => {
                let length = self.varint()?;
                Value::bytes(self.take(length)?)
            }
        })
    }

    /// The end of a group has no wire type.
    fn tag(&mut self) -> Result<(u32, Option<Wire>), &'static str> {
        let tag = self.varint()?;
        if !(1..=u64::from(MAX_FIELD_NUMBER)).contains(&(tag >> 3)) {
            return Err("a field's number is out of range");
        }
        let wire = match tag & 7 {
            0 => Some(Wire::Varint),
            1 => Some(Wire::Fixed64),
            2 => Some(Wire::Bytes),
            3 => Some(Wire::Group),
            END_GROUP => None,
            5 => Some(Wire::Fixed32),
            _ => return Err("a field has a wire type that does not exist"),
        };
        Ok(((tag >> 3) as u32, wire))
    }

    fn take(&mut self, length: u64) -> Result<&'a [u8], &'static str> {
        let split = usize::try_from(length).ok().and_then(|length| self.0.split_at_checked(length));
        let (taken, rest) = split.ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(taken)
    }

    fn group(&mut self, number: u32) -> Result<&'a [u8], &'static str> {
        let start = self.0;
        let mut open = vec![number];
        loop {
            let length = start.len() - self.0.len();
            match self.tag()? {
                (_, Some(Wire::Group)) if open.len() == MAX_PAYLOAD_DEPTH => return Err("groups nest too deep"),
                (number, Some(Wire::Group)) => open.push(number),
                (_, Some(wire)) => _ = self.value(wire)?,
                (number, None) => {
                    if open.pop() != Some(number) {
                        return Err("a group ends with the number of another");
                    }
                    if open.is_empty() {
                        return Ok(&start[..length]);
                    }
                }
            }
        }
    }
}
