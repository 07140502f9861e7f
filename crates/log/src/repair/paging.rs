//! Reads all valid batches of a quarantine directory, a page at a time.

use std::ops::ControlFlow;
use std::path::Path;

use raftsman_types::Offset;

use super::SegmentBytes;
use super::salvage::segment_files;
use crate::error::StorageError;
use crate::fs::FileSystem;

/// Where a page begins. The default is the start of the directory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PagePosition {
    /// The base offset of a segment. If that segment does not exist, the page begins with the next one.
    pub segment: Offset,
    pub position: u64,
}

#[derive(Debug, Default)]
pub struct BatchPage {
    /// How many bytes before `batches` belong to no valid batch.
    pub corrupt_bytes: u64,
    /// Batches that are adjacent in their file.
    pub batches: Vec<u8>,
    /// `None` after the last page.
    pub next: Option<PagePosition>,
}

impl BatchPage {
    /// Reads up to `max_bytes`, or one larger batch.
    ///
    /// # Errors
    /// Fails on an I/O error.
    pub fn read(
        fs: &dyn FileSystem,
        directory: &Path,
        from: PagePosition,
        max_bytes: usize,
    ) -> Result<BatchPage, StorageError> {
        let mut page = BatchPage::default();
        let found = segment_files(fs, directory)?.into_iter().find(|(_, bounds)| bounds.start >= from.segment);
        let Some((path, bounds)) = found else { return Ok(page) };
        page.next = (bounds.end < Offset::MAX).then_some(PagePosition { segment: bounds.end, position: 0 });
        // With an unknown end, the scan would reject the file's last batch if a page begins with it.
        let offsets = bounds.start..bounds.end.min(Offset::MAX - 1);
        let Some(file) = SegmentBytes::open(fs, &path, offsets, None)? else { return Ok(page) };
        let start = if bounds.start == from.segment { from.position.min(file.length) } else { 0 };
        let mut end = file.length;
        file.visit_valid_from(start, |position, _, bytes| {
            if !page.batches.is_empty() && (position != end || page.batches.len() + bytes.len() > max_bytes) {
                return ControlFlow::Break(());
            }
            page.batches.extend_from_slice(bytes);
            end = position + bytes.len() as u64;
            ControlFlow::Continue(())
        })?;
        page.corrupt_bytes = end - start - page.batches.len() as u64;
        if end < file.length {
            page.next = Some(PagePosition { segment: bounds.start, position: end });
        }
        Ok(page)
    }
}
