use bytes::Bytes;
use raftsman_types::Uuid;

use crate::{Message, Str};

/// A message that is stored in a log, not sent over the network.
pub trait Data: Message {
    /// Its fields by Kafka's names and in Kafka's order, as far as the version has them. Tagged
    /// fields are only included if they differ from their defaults.
    fn to_value(&self, version: i16) -> Value;
}

/// The value of a field of any type.
#[derive(Debug, Clone, PartialEq)]
#[allow(missing_docs, reason = "each name says what is in it")]
pub enum Value {
    Null,
    Bool(bool),
    Number(i64),
    Float(f64),
    Uuid(Uuid),
    Text(Str),
    Bytes(Bytes),
    List(Vec<Value>),
    Struct(Vec<(&'static str, Value)>),
}

impl Value {
    pub(crate) fn of_fields<const N: usize>(fields: [Option<(&'static str, Value)>; N]) -> Value {
        Value::Struct(fields.into_iter().flatten().collect())
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        let Value::Struct(fields) = self else { return None };
        fields.iter().find(|(field, _)| *field == name).map(|(_, value)| value)
    }

    pub fn get_mut(&mut self, name: &str) -> Option<&mut Value> {
        let Value::Struct(fields) = self else { return None };
        fields.iter_mut().find(|(field, _)| *field == name).map(|(_, value)| value)
    }
}

macro_rules! from_numbers {
    ($($number:ty)*) => {
        $(impl From<&$number> for Value {
            fn from(number: &$number) -> Value {
                Value::Number(i64::from(*number))
            }
        })*
    };
}

from_numbers!(i8 i16 u16 i32 u32 i64);

impl From<&bool> for Value {
    fn from(value: &bool) -> Value {
        Value::Bool(*value)
    }
}

impl From<&f64> for Value {
    fn from(number: &f64) -> Value {
        Value::Float(*number)
    }
}

impl From<&Uuid> for Value {
    fn from(id: &Uuid) -> Value {
        Value::Uuid(*id)
    }
}

impl From<&Str> for Value {
    fn from(text: &Str) -> Value {
        Value::Text(text.clone())
    }
}

impl From<&Bytes> for Value {
    fn from(bytes: &Bytes) -> Value {
        Value::Bytes(bytes.clone())
    }
}
