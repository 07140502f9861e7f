use std::collections::BTreeMap;
use std::io;

const BLOCK_BYTES: usize = 4096;

/// A drive with a volatile write cache, in memory. A write is durable only after the next flush.
pub struct Drive {
    /// The durable blocks. A block that was never written reads as zeros.
    medium: Vec<Option<Vec<u8>>>,
    /// The blocks written since the last flush, by number.
    cache: BTreeMap<usize, Vec<u8>>,
    flushes: usize,
    has_power: bool,
    failing_pattern: Option<Vec<u8>>,
}

impl Drive {
    pub fn new(size_bytes: usize) -> Drive {
        let medium = vec![None; size_bytes / BLOCK_BYTES];
        Drive { medium, cache: BTreeMap::new(), flushes: 0, has_power: true, failing_pattern: None }
    }

    pub fn size_bytes(&self) -> usize {
        self.medium.len() * BLOCK_BYTES
    }

    /// Returns fewer bytes at the end of the drive.
    pub fn read(&self, mut position: usize, length: usize) -> Vec<u8> {
        let end = self.size_bytes().min(position + length);
        let mut bytes = Vec::with_capacity(length);
        while position < end {
            let rest = &self.block(position / BLOCK_BYTES)[position % BLOCK_BYTES..];
            bytes.extend_from_slice(&rest[..rest.len().min(end - position)]);
            position += rest.len();
        }
        bytes
    }

    /// # Errors
    /// The write exceeds the drive, or contains the [failing pattern](Drive::fail_writes_containing).
    pub fn write(&mut self, mut position: usize, mut bytes: &[u8]) -> io::Result<()> {
        let contains = |pattern: &[u8]| bytes.windows(pattern.len()).any(|window| window == pattern);
        if position + bytes.len() > self.size_bytes() || self.failing_pattern.as_deref().is_some_and(contains) {
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        while !bytes.is_empty() {
            let start = position % BLOCK_BYTES;
            let (part, rest) = bytes.split_at(bytes.len().min(BLOCK_BYTES - start));
            let mut block = self.block(position / BLOCK_BYTES).to_vec();
            block[start..start + part.len()].copy_from_slice(part);
            self.cache.insert(position / BLOCK_BYTES, block);
            position += part.len();
            bytes = rest;
        }
        Ok(())
    }

    pub fn flushes(&self) -> usize {
        self.flushes
    }

    pub fn flush(&mut self) {
        self.flushes += 1;
        if self.has_power {
            for (number, block) in std::mem::take(&mut self.cache) {
                self.medium[number] = Some(block);
            }
        }
    }

    /// Cuts the power. `survives` decides for each cached block whether it has reached the medium. The drive still
    /// responds, so that its file system can be unmounted, but nothing else becomes durable.
    pub fn cut(&mut self, mut survives: impl FnMut() -> bool) {
        self.has_power = false;
        for (number, block) in self.cache.iter().filter(|_| survives()) {
            self.medium[*number] = Some(block.clone());
        }
    }

    pub fn power_on(&mut self) {
        self.cache.clear();
        self.has_power = true;
    }

    /// Fails the writes that contain `pattern`, until this is called with `None`.
    pub fn fail_writes_containing(&mut self, pattern: Option<&[u8]>) {
        self.failing_pattern = pattern.map(<[u8]>::to_vec);
    }

    fn block(&self, number: usize) -> &[u8] {
        self.cache.get(&number).or(self.medium[number].as_ref()).map_or(&[0; BLOCK_BYTES], Vec::as_slice)
    }
}
