//! Lines of standard input, in the encodings and with the line ends that editors save.

use std::io::{self, BufRead, IsTerminal, Write};

use raftsman_settings::syntax::encoding::Encoding;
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
pub struct Lines<R> {
    input: R,
    encoding: Encoding,
    after_return: bool,
}

impl<R: BufRead> Lines<R> {
    /// Looks for a byte-order mark and takes it out.
    pub fn new(mut input: R) -> io::Result<Lines<R>> {
        let (encoding, length) = Encoding::by_mark(input.fill_buf()?).unwrap_or((Encoding::Utf8, 0));
        input.consume(length);
        Ok(Lines { input, encoding, after_return: false })
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<io::Result<Vec<u8>>> {
        match self.encoding {
            Encoding::Utf8 => read_line(&mut self.input, &mut self.after_return).transpose(),
            Encoding::Utf16(unit) => read_utf16_line(&mut self.input, unit, &mut self.after_return).transpose(),
        }
    }
}

/// A line that ends with `\n`, `\r` or both. A `\n` behind a `\r` is left for the next call,
/// because it may not be there yet.
fn read_line(input: &mut impl BufRead, after_return: &mut bool) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    let mut has_line = false;
    loop {
        let mut buffer = input.fill_buf()?;
        if buffer.is_empty() {
            return Ok(has_line.then_some(line));
        }
        let skipped = usize::from(std::mem::take(after_return) && buffer[0] == b'\n');
        buffer = &buffer[skipped..];
        if let Some(end) = buffer.iter().position(|byte| matches!(byte, b'\n' | b'\r')) {
            line.extend_from_slice(&buffer[..end]);
            *after_return = buffer[end] == b'\r';
            input.consume(skipped + end + 1);
            return Ok(Some(line));
        }
        let length = buffer.len();
        line.extend_from_slice(buffer);
        has_line |= length > 0;
        input.consume(skipped + length);
    }
}

/// A line of UTF-16, as UTF-8.
fn read_utf16_line(
    input: &mut impl BufRead,
    unit: fn([u8; 2]) -> u16,
    after_return: &mut bool,
) -> io::Result<Option<Vec<u8>>> {
    let mut units = Vec::new();
    let mut pair = [0; 2];
    loop {
        match input.read_exact(&mut pair) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
                return Ok((!units.is_empty()).then(|| String::from_utf16_lossy(&units).into_bytes()));
            }
            Err(error) => return Err(error),
        }
        let next = unit(pair);
        match char::from_u32(next.into()) {
            Some('\n') if std::mem::take(after_return) => {}
            Some(end @ ('\n' | '\r')) => {
                *after_return = end == '\r';
                return Ok(Some(String::from_utf16_lossy(&units).into_bytes()));
            }
            _ => {
                *after_return = false;
                units.push(next);
            }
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
            for capacity in [4, 5, 64] {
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
