//! Parses stored schemas on demand, together with those that they refer to.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::{Content, Reference, Registry, Subject, Version};
use crate::{Format, Import, InvalidSchema, Schema};

/// How many schemas one may refer to, directly or not.
pub(super) const MAX_REFERENCES: usize = 1000;
const MAX_REFERENCE_DEPTH: usize = 100;

/// The cache has two generations of this many bytes of text each.
const GENERATION_BYTES: usize = 8 << 20;
/// What an entry counts beyond its text, so that tiny schemas are bounded too.
const ENTRY_BYTES: usize = 512;

type Parsed = Result<Arc<Schema>, InvalidSchema>;

/// The versions that a schema needs, each under its name and after those that it needs itself.
pub(super) type Imports<'a> = Vec<(&'a str, &'a Version)>;

/// An entry's key is the addresses of a content and of its imports, so it cannot go stale when a
/// reference comes to mean another schema.
#[derive(Default)]
pub(super) struct ParseCache(Mutex<Generations>);

#[derive(Default)]
struct Generations {
    young: BTreeMap<Vec<usize>, Entry>,
    old: BTreeMap<Vec<usize>, Entry>,
    young_bytes: usize,
}

struct Entry {
    /// Keeps the addresses in the key from being reused.
    contents: Vec<Arc<Content>>,
    parsed: Parsed,
}

impl ParseCache {
    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Parses and frees outside of the lock, because the Produce path takes it too.
    fn get<'a>(&self, contents: impl Iterator<Item = &'a Arc<Content>> + Clone, parse: impl Fn() -> Parsed) -> Parsed {
        let key: Vec<_> = contents.clone().map(|content| Arc::as_ptr(content).addr()).collect();
        let aged = {
            let mut cache = self.lock();
            if let Some(entry) = cache.young.get(&key) {
                return entry.parsed.clone();
            }
            cache.old.remove(&key)
        };
        let entry = aged.unwrap_or_else(|| Entry { contents: contents.cloned().collect(), parsed: parse() });
        let parsed = entry.parsed.clone();
        let mut cache = self.lock();
        let evicted = (cache.young_bytes >= GENERATION_BYTES).then(|| {
            let old = std::mem::take(&mut cache.young);
            std::mem::replace(&mut *cache, Generations { old, ..Generations::default() })
        });
        cache.young_bytes += entry.contents.iter().map(|content| content.text.len() + ENTRY_BYTES).sum::<usize>();
        cache.young.insert(key, entry);
        drop(cache);
        drop(evicted);
        parsed
    }
}

pub(super) fn parse(format: Format, text: &str, imports: &Imports<'_>) -> Result<Schema, InvalidSchema> {
    let imports: Vec<_> = imports.iter().map(|(name, version)| Import { name, text: &version.content.text }).collect();
    Schema::parse_for_registry(format, text, &imports)
}

impl Registry {
    /// Parses a version, or finds it in a cache. Failures are cached too.
    pub fn parse(&self, version: &Version) -> Result<Arc<Schema>, InvalidSchema> {
        let content = &version.content;
        let unknown = || InvalidSchema(format!("the schemaType {} is unknown", content.schema_type));
        let format = content.format().ok_or_else(unknown)?;
        let imports = self.imports(&version.subject, &content.references)?;
        let contents = iter::once(content).chain(imports.iter().map(|(_, version)| &version.content));
        self.cache.get(contents, || parse(format, &content.text, &imports).map(Arc::new))
    }

    /// [`parse`](Self::parse), if all that the version refers to, directly or not, passes `may_see`.
    pub fn parse_visible(&self, version: &Version, may_see: impl Fn(&Subject) -> bool) -> Parsed {
        let imports = self.imports(&version.subject, &version.content.references)?;
        if !imports.iter().all(|(_, import)| may_see(&import.subject)) {
            return Err(InvalidSchema("it refers to a schema that you may not read".to_owned()));
        }
        self.parse(version)
    }

    /// An error names no subject, because the caller may not be allowed to know of it.
    pub(super) fn imports<'a>(
        &'a self,
        subject: &Subject,
        references: &'a [Reference],
    ) -> Result<Imports<'a>, InvalidSchema> {
        let mut walk = Walk { registry: self, names: BTreeSet::new(), imports: Vec::new() };
        walk.visit(subject, references, 1)?;
        Ok(walk.imports)
    }
}

struct Walk<'a> {
    registry: &'a Registry,
    /// A name is imported once, which also ends cycles.
    names: BTreeSet<&'a str>,
    imports: Imports<'a>,
}

impl<'a> Walk<'a> {
    fn visit(&mut self, subject: &Subject, references: &'a [Reference], depth: usize) -> Result<(), InvalidSchema> {
        for Reference { name, subject: target, version } in references {
            if !self.names.insert(name) {
                continue;
            }
            if self.names.len() > MAX_REFERENCES || depth > MAX_REFERENCE_DEPTH {
                return Err(InvalidSchema(format!(
                    "the schema refers to more than {MAX_REFERENCES} others, or through more than \
                     {MAX_REFERENCE_DEPTH} levels"
                )));
            }
            let missing = || InvalidSchema(format!("the schema that is referred to as \"{name}\" no longer exists"));
            let target = self.registry.version(&subject.resolve(target), *version).ok_or_else(missing)?;
            self.visit(&target.subject, &target.content.references, depth + 1)?;
            self.imports.push((name, target));
        }
        Ok(())
    }
}
