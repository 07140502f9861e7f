use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use parking_lot::Mutex;

use crate::{Bucket, BucketError, BucketFuture};

/// A bucket for tests and simulations. A request takes effect when it is first polled.
#[derive(Debug, Default)]
pub struct MemoryBucket {
    objects: Mutex<BTreeMap<String, Bytes>>,
}

impl MemoryBucket {
    /// All objects by their keys.
    pub fn objects(&self) -> BTreeMap<String, Bytes> {
        self.objects.lock().clone()
    }
}

impl Bucket for MemoryBucket {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        Box::pin(async move {
            self.objects.lock().insert(key.to_owned(), parts.concat().into());
            Ok(())
        })
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        Box::pin(async move {
            let object = self.objects.lock().get(key).cloned().ok_or_else(|| BucketError::NotFound(key.to_owned()))?;
            let within = |position: u64| object.len().min(position as usize);
            Ok(range.map_or_else(|| object.clone(), |range| object.slice(within(range.start)..within(range.end))))
        })
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(async move {
            let mut objects = self.objects.lock();
            for key in keys {
                objects.remove(&key);
            }
            Ok(())
        })
    }

    fn list<'a>(&'a self, object_prefix: &'a str) -> BucketFuture<'a, Vec<String>> {
        Box::pin(async move {
            let prefix = if object_prefix.is_empty() { String::new() } else { format!("{object_prefix}/") };
            Ok(self.objects.lock().keys().filter(|key| key.starts_with(&prefix)).cloned().collect())
        })
    }
}
