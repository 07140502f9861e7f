//! UUIDs in the text form of RFC 9562.

pub(crate) const EXPECTED: &str = "a UUID such as 7b1c0f52-3d4e-4a6b-9c8d-0e1f2a3b4c5d";

pub(crate) fn show(bytes: [u8; 16]) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(bytes));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

/// The hyphens are optional.
pub(crate) fn parse(text: &str) -> Option<[u8; 16]> {
    let hex = text.replace('-', "");
    let number = u128::from_str_radix(&hex, 16).ok().filter(|_| hex.len() == 32 && !hex.starts_with('+'));
    number.map(u128::to_be_bytes)
}
