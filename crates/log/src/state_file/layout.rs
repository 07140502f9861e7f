use raftsman_records::crc32c;

/// Where a state file has the CRC-32C of its content. A file keeps its released layout, because the previous release
/// must read it after a rollback. Use `HexLine` for a new file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Four big-endian bytes before the content.
    BinaryPrefix,
    /// A line of eight hexadecimal digits before the content.
    HexLine,
    /// A decimal number after the content, on the same line.
    DecimalSuffix,
    /// A second line, with a space for each 0 bit and a tab for each 1 bit. Release 0.3.0 writes only the first line,
    /// and treats anything but whitespace after it as corruption.
    WhitespaceLine,
}

impl Layout {
    pub(super) fn add_checksum(self, content: &[u8]) -> Vec<u8> {
        let crc = crc32c(content);
        match self {
            Layout::BinaryPrefix => [&crc.to_be_bytes(), content].concat(),
            Layout::HexLine => [format!("{crc:08x}\n").as_bytes(), content].concat(),
            Layout::DecimalSuffix => [content, format!(" {crc}\n").as_bytes()].concat(),
            Layout::WhitespaceLine => {
                let line = format!("\n{crc:032b}\n").replace('0', " ").replace('1', "\t");
                [content, line.as_bytes()].concat()
            }
        }
    }

    /// Returns the content of a file, unless the file is corrupt.
    pub(super) fn verify(self, file: &[u8]) -> Option<&[u8]> {
        let line_end = || file.iter().position(|byte| *byte == b'\n');
        let content = match self {
            Layout::BinaryPrefix => file.get(size_of::<u32>()..)?,
            Layout::HexLine => &file[line_end()? + 1..],
            Layout::DecimalSuffix => &file[..file.iter().rposition(|byte| *byte == b' ')?],
            Layout::WhitespaceLine => &file[..line_end()?],
        };
        let predates_checksum =
            self == Layout::WhitespaceLine && file.len() == content.len() + 1 && content.iter().all(u8::is_ascii_digit);
        (predates_checksum || self.add_checksum(content) == file).then_some(content)
    }
}
