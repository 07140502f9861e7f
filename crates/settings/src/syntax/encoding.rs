//! Decodes text in the encodings that editors save it in: UTF-8 with or without a byte-order mark,
//! UTF-16 as on Windows, and Latin-1, the encoding of Java's `.properties`.

#[derive(Debug, Clone, Copy)]
pub enum Encoding {
    Utf8,
    /// With the function that joins two bytes to a code unit.
    Utf16(fn([u8; 2]) -> u16),
}

impl Encoding {
    /// The encoding that a byte-order mark at the start names, and the length of the mark.
    pub fn by_mark(bytes: &[u8]) -> Option<(Encoding, usize)> {
        match bytes {
            [0xef, 0xbb, 0xbf, ..] => Some((Encoding::Utf8, 3)),
            [0xff, 0xfe, ..] => Some((Encoding::Utf16(u16::from_le_bytes), 2)),
            [0xfe, 0xff, ..] => Some((Encoding::Utf16(u16::from_be_bytes), 2)),
            _ => None,
        }
    }
}

/// Whether the character is white space or has no width. Such characters slip in when text is
/// copied from a web page or a word processor.
pub fn is_invisible(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Detects the encoding of a file's bytes and decodes them. Returns `None` if they are not text.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let text = match (Encoding::by_mark(bytes), bytes) {
        (Some((Encoding::Utf8, mark)), _) => String::from_utf8(bytes[mark..].to_vec()).ok(),
        (Some((Encoding::Utf16(unit), mark)), _) => from_utf16(&bytes[mark..], unit),
        // UTF-16 without a byte-order mark: the first character is ASCII, so one of its bytes is
        // zero.
        (None, [1..=u8::MAX, 0, ..]) => from_utf16(bytes, u16::from_le_bytes),
        (None, [0, 1..=u8::MAX, ..]) => from_utf16(bytes, u16::from_be_bytes),
        (None, _) => Some(from_utf8_or_latin1(bytes)),
    };
    text.filter(|text| !text.contains('\0'))
}

fn from_utf16(bytes: &[u8], unit: impl Fn([u8; 2]) -> u16) -> Option<String> {
    let (units, rest) = bytes.as_chunks();
    let units: Vec<u16> = units.iter().map(|bytes| unit(*bytes)).collect();
    String::from_utf16(&units).ok().filter(|_| rest.is_empty())
}

/// Decodes UTF-8, and reads each byte that is not valid UTF-8 as a Latin-1 character.
fn from_utf8_or_latin1(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(chunk.invalid().iter().map(|byte| char::from(*byte)));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "broker.rack=Zürich\r\nnum.partitions=7\r\n";

    fn utf16(text: &str, unit: impl Fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn a_text_is_the_same_in_every_encoding() {
        let with_mark = format!("\u{feff}{TEXT}");
        for (encoding, bytes) in [
            ("UTF-8", TEXT.as_bytes().to_vec()),
            ("UTF-8 with a mark", with_mark.as_bytes().to_vec()),
            ("UTF-16, little end first", utf16(&with_mark, u16::to_le_bytes)),
            ("UTF-16, big end first", utf16(&with_mark, u16::to_be_bytes)),
            ("UTF-16 without a mark", utf16(TEXT, u16::to_le_bytes)),
            ("UTF-16 without a mark, big end first", utf16(TEXT, u16::to_be_bytes)),
            ("Latin-1", TEXT.chars().map(|character| u32::from(character) as u8).collect()),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Some(TEXT), "{encoding}");
        }
        assert_eq!(decode(&[]).as_deref(), Some(""));
        let mixed = [TEXT.as_bytes(), b"# caf\xe9"].concat();
        assert_eq!(decode(&mixed), Some(format!("{TEXT}# café")), "one stray byte spoils nothing else");
    }

    #[test]
    fn files_that_are_not_text_are_rejected() {
        let odd = [utf16("\u{feff}a=1", u16::to_le_bytes), vec![0]].concat();
        let utf32: Vec<u8> = "\u{feff}a=1".chars().flat_map(|character| u32::from(character).to_le_bytes()).collect();
        for bytes in [odd, utf32, b"a=1\0".to_vec(), vec![0; 8]] {
            assert_eq!(decode(&bytes), None, "{bytes:?}");
        }
    }
}
