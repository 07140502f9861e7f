//! Lines of standard input, in the encodings and with the line ends that editors save.

use std::io::{self, BufRead, BufReader, IsTerminal, Write};

use encoding_rs_io::DecodeReaderBytesBuilder;
use tokio::sync::mpsc;

/// Lines read ahead of the producer.
const LINES_AHEAD: usize = 1_024;

/// Reads lines in a thread of its own: standard input has no asynchronous form that can be given
/// up. People at a terminal get a `>` before each line.
pub fn read_standard_input() -> mpsc::Receiver<io::Result<Vec<u8>>> {
    let (sender, lines) = mpsc::channel(LINES_AHEAD);
    std::thread::spawn(move || {
        let has_prompt = io::stdin().is_terminal() && io::stdout().is_terminal();
        let prompt = || {
            if has_prompt {
                let mut output = io::stdout().lock();
                // A prompt that cannot be written is not worth an error.
                let _ = output.write_all(b">").and_then(|()| output.flush());
            }
        };
        read_lines(&mut io::stdin().lock(), prompt, |line| sender.blocking_send(line).is_ok());
    });
    lines
}

/// Gives each line to `take`, without its end, until there are no more or `take` says so.
fn read_lines(input: &mut impl BufRead, prompt: impl Fn(), mut take: impl FnMut(io::Result<Vec<u8>>) -> bool) {
    prompt();
    let lines = match Lines::new(input) {
        Ok(lines) => lines,
        Err(error) => {
            take(Err(error));
            return;
        }
    };
    for line in lines {
        let is_end = line.is_err();
        if !take(line) || is_end {
            return;
        }
        prompt();
    }
}

/// Lines without their ends. UTF-16 becomes UTF-8, and other bytes stay as they are.
pub struct Lines<'a> {
    input: Box<dyn BufRead + 'a>,
    number: usize,
    after_return: bool,
    /// A terminal reports its end only once.
    has_ended: bool,
}

impl<'a> Lines<'a> {
    pub fn new(mut input: impl BufRead + 'a) -> io::Result<Lines<'a>> {
        let first = input.fill_buf()?.first().copied();
        // The decoder waits for three bytes, which would hold back a typed line of one letter.
        let input: Box<dyn BufRead> = match first {
            Some(0x80..) => Box::new(BufReader::new(
                DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input),
            )),
            _ => Box::new(input),
        };
        Ok(Lines { input, number: 0, after_return: false, has_ended: first.is_none() })
    }

    /// The number of the line that was read last.
    pub fn number(&self) -> usize {
        self.number
    }

    /// The text through the next `\n` or `\r`. The `\n` of `\r\n` is left for the next call, because it may not be there yet.
    pub fn next_with_end(&mut self) -> io::Result<Option<Vec<u8>>> {
        if self.has_ended {
            return Ok(None);
        }
        let line = read_line(&mut self.input)?;
        self.has_ended = !matches!(line.last(), Some(b'\n' | b'\r'));
        self.number += usize::from(!(self.after_return && line == b"\n"));
        self.after_return = line.ends_with(b"\r");
        Ok((!line.is_empty()).then_some(line))
    }
}

impl Iterator for Lines<'_> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        let previous = self.number;
        let mut line = self.next_with_end().transpose()?;
        if line.is_ok() && self.number == previous {
            line = self.next_with_end().transpose()?;
        }
        if let Ok(line) = &mut line {
            line.pop_if(|last| matches!(last, b'\n' | b'\r'));
        }
        Some(line)
    }
}

fn read_line(input: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    loop {
        let buffer = input.fill_buf()?;
        let end = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
        let length = end.map_or(buffer.len(), |end| end + 1);
        line.extend_from_slice(&buffer[..length]);
        input.consume(length);
        if end.is_some() || length == 0 {
            return Ok(line);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(bytes: &[u8], capacity: usize) -> Vec<String> {
        let mut lines = Vec::new();
        read_lines(
            &mut io::BufReader::with_capacity(capacity, bytes),
            || {},
            |line| {
                lines.push(String::from_utf8(line.unwrap()).unwrap());
                true
            },
        );
        lines
    }

    #[test]
    fn lines_as_editors_save_them() {
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| -> Vec<u8> { "\u{feff}café\r\n\r\nb".encode_utf16().flat_map(unit).collect() };
        for bytes in [
            "café\n\nb\n".as_bytes().to_vec(),
            "café\r\n\r\nb\r\n".as_bytes().to_vec(),
            "café\r\rb".as_bytes().to_vec(),
            "\u{feff}café\n\nb".as_bytes().to_vec(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            for capacity in [1, 2, 5, 64] {
                assert_eq!(lines(&bytes, capacity), ["café", "", "b"], "{bytes:?} {capacity}");
            }
        }
        assert!(lines(b"", 8).is_empty());
        assert_eq!(lines(b"\n", 8), [""]);
    }

    #[test]
    fn bytes_that_are_no_text_stay_as_they_are() {
        let mut got = Vec::new();
        read_lines(
            &mut &b"\x00\xff\xfe\n\x80"[..],
            || {},
            |line| {
                got.push(line.unwrap());
                true
            },
        );
        assert_eq!(got, [b"\x00\xff\xfe".to_vec(), b"\x80".to_vec()]);
    }
}
