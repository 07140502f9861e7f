use std::fs;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use crate::error::is_media_error;

/// The alignment of position, length and memory that direct I/O needs.
const ALIGNMENT: usize = 4096;
/// The size of one read from the disk.
const WINDOW_BYTES: usize = 1 << 20;

/// Serves sequential reads of any size from a file with direct I/O, which has no readahead.
#[derive(Debug, Default)]
pub(super) struct ReadWindow {
    memory: Vec<u8>,
    position: u64,
    length: usize,
    /// The last window that could not be read. It is read block by block, so that only its bad blocks fail.
    failed: Range<u64>,
}

impl ReadWindow {
    pub(super) fn read_at(&mut self, file: &fs::File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        if self.memory.is_empty() {
            let length = file.metadata()?.len().clamp(1, WINDOW_BYTES as u64) as usize;
            self.memory = vec![0; length.next_multiple_of(ALIGNMENT) + ALIGNMENT];
        }
        let padding = self.memory.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        let capacity = self.memory.len() - ALIGNMENT;
        let window = &mut self.memory[padding..padding + capacity];
        if !(self.position..self.position + self.length as u64).contains(&offset) {
            self.position = offset - offset % ALIGNMENT as u64;
            self.length = 0;
            self.length = loop {
                let length = if self.failed.contains(&offset) { ALIGNMENT } else { capacity };
                match file.read_at(&mut window[..length], self.position) {
                    Err(error) if is_media_error(&error) && length > ALIGNMENT => {
                        self.failed = self.position..self.position + length as u64;
                    }
                    Err(error) if error.kind() == ErrorKind::Interrupted => {}
                    read => break read?,
                }
            };
        }
        let available = window.get((offset - self.position) as usize..self.length).unwrap_or_default();
        let length = available.len().min(buffer.len());
        buffer[..length].copy_from_slice(&available[..length]);
        Ok(length)
    }
}
