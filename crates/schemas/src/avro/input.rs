//! Decides in which notation a user's JSON is written. All fields of a value have the same notation.

use super::decimals::Decimals;
use super::fault::Fault;
use super::model::Model;
use super::write::write;
use crate::ordered::Json;
use crate::readable::{InputNotation, Notation};

const SET_NOTATION: &str =
    "set \"notation\" to \"standard\" (Avro's JSON encoding) or \"readable\" (as the console shows it)";

pub(super) fn encode(model: &Model, value: &Json, json_bytes: usize, given: InputNotation) -> Result<Vec<u8>, Fault> {
    let standard = || write(model, value, json_bytes, Notation::Standard);
    let readable = || match write(model, value, json_bytes, Notation::Readable) {
        (Ok(_), Decimals { invalid: Some(text), .. }) => {
            let why = format!("the bytes {text} are no decimal of the schema's precision; send a number such as 12.50");
            (Err(Fault::new(why)), Decimals::default())
        }
        written => written,
    };
    match given {
        InputNotation::Standard => standard().0,
        InputNotation::LikelyStandard => match standard() {
            (_, Decimals { invalid: Some(_), .. }) => readable().0,
            (Ok(_), Decimals { evident_amount: Some(text), has_bytes: false, .. }) => {
                Err(ambiguous(&text, "begin the bytes of a positive decimal with \\u0000"))
            }
            (Err(fault), decimals) if !fault.is_limit() => {
                readable().0.map_err(|other| if decimals.has_bytes { fault } else { other })
            }
            (payload, _) => payload,
        },
        InputNotation::LikelyReadable => match readable() {
            (Ok(payload), Decimals { has_bytes: false, .. }) => Ok(payload),
            (payload, _) => match standard() {
                (Ok(standard), Decimals { has_bytes: true, invalid: None, with_mark: None, .. }) => Ok(standard),
                _ => payload,
            },
        },
        InputNotation::Unknown => match standard() {
            (Err(_), _) | (_, Decimals { invalid: Some(_), .. } | Decimals { has_scale: true, .. }) => readable().0,
            (_, Decimals { like_an_amount: Some(text), .. }) => Err(ambiguous(&text, SET_NOTATION)),
            (Ok(standard), _) if readable().0.is_ok_and(|readable| readable != standard) => {
                Err(Fault::new(format!("a UUID or a union's value is ambiguous; {SET_NOTATION}")))
            }
            (payload, _) => payload,
        },
    }
}

fn ambiguous(decimal: &str, remedy: &str) -> Fault {
    Fault::new(format!(
        "the decimal {decimal} is ambiguous: a short string can be a typed amount or the decimal's bytes. Send a JSON \
         number without quotes, or {remedy}"
    ))
}
