//! Parses and encodes DER for the few structures that no library handles for us.

use pkcs8::der::Decode;
use pkcs8::der::asn1::AnyRef;

pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
/// The context-specific tag `[0]`. Add 1 for the tag `[1]`.
pub(crate) const EXPLICIT: u8 = 0xa0;

/// The contents of a sequence's field.
pub(crate) fn field(sequence: &[u8], index: usize) -> Option<&[u8]> {
    Vec::<AnyRef<'_>>::from_der(sequence).ok()?.get(index).map(|field| field.value())
}

pub(crate) fn wrap(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    let mut length: Vec<u8> = contents.len().to_be_bytes().into_iter().skip_while(|byte| *byte == 0).collect();
    if !(1..0x80).contains(&contents.len()) {
        length.insert(0, if contents.is_empty() { 0 } else { 0x80 | length.len() as u8 });
    }
    [&[tag][..], &length, &contents].concat()
}
