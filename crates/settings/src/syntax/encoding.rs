//! Decodes text files.

/// Whether the character is white space or has no width. Such characters slip in when text is
/// copied from a web page or a word processor.
pub fn is_invisible(character: char) -> bool {
    character.is_whitespace() || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Returns `None` for anything else.
pub fn decode(bytes: &[u8]) -> Option<String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    (!is_malformed && !text.contains('\0')).then(|| text.into_owned())
}

/// Like [`decode`], but reads each byte that is not UTF-8 as Latin-1, the encoding of Java's `.properties`. One such
/// byte in a comment must not change a path or a password.
pub fn decode_properties(bytes: &[u8]) -> Option<String> {
    let chunks = bytes.utf8_chunks().map(|it| it.valid().to_owned() + &encoding_rs::mem::decode_latin1(it.invalid()));
    decode(bytes).or_else(|| decode(String::from_iter(chunks).as_bytes()))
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
        ] {
            assert_eq!(decode(&bytes).as_deref(), Some(TEXT), "{encoding}");
        }
        assert_eq!(decode(&[]).as_deref(), Some(""));
        let latin1 = Vec::from_iter(TEXT.chars().map(|character| u32::from(character) as u8));
        assert_eq!((decode(&latin1), decode_properties(&latin1).as_deref()), (None, Some(TEXT)));
        let mixed = [TEXT.as_bytes(), b"# caf\xe9"].concat();
        assert_eq!(decode_properties(&mixed), Some(format!("{TEXT}# café")));
    }

    #[test]
    fn files_that_are_not_text_are_rejected() {
        let odd = [utf16("\u{feff}a=1", u16::to_le_bytes), vec![0]].concat();
        let utf32: Vec<u8> = "\u{feff}a=1".chars().flat_map(|character| u32::from(character).to_le_bytes()).collect();
        for bytes in [odd, utf32, utf16("a=1", u16::to_le_bytes), b"a=1\0".to_vec(), vec![0; 8]] {
            assert_eq!(decode_properties(&bytes), None, "{bytes:?}");
        }
    }
}
