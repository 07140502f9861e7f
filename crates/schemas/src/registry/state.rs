//! The registry state, built by replaying `_schemas`.

use std::sync::{Arc, Weak};

use imbl::{OrdMap, OrdSet};

use super::parsing::ParseCache;
use super::record::{Key, parse_value};
use super::{Content, Guid, Object, Record, Skipped, Subject, Version, int, object};
use crate::memory::held_memory;

/// For the index entries of a version, a reference or a setting.
const ENTRY_MEMORY: usize = 1024;

type Versions = OrdMap<i32, Arc<Version>>;

/// A clone takes constant time and is a snapshot. Clones share the cache of parsed schemas.
#[derive(Clone, Default)]
pub struct Registry {
    subjects: OrdMap<Subject, Versions>,
    by_id: Index<i32>,
    /// Has each version under its digest and under its GUID.
    by_hash: Index<Guid>,
    by_reference: Index<(Subject, i32)>,
    pub(super) configs: OrdMap<Subject, Arc<Object>>,
    pub(super) modes: OrdMap<Subject, Arc<Object>>,
    /// The contexts that a record names. Others exist through their subjects.
    pub(super) contexts: OrdSet<Subject>,
    ids: OrdMap<Subject, IdCounter>,
    /// Keys that have a value in the log and that a tombstone in our spelling would miss.
    foreign_keys: OrdSet<(Key, Vec<u8>)>,
    /// How many versions share the content at each address.
    content_uses: OrdMap<usize, usize>,
    /// An estimate for the versions, configs and modes.
    pub(super) memory: usize,
    sequence: Sequence,
    next_offset: i64,
    pub(super) cache: Arc<ParseCache>,
}

/// Recognizes a state of a [`Registry`] and its clones, without keeping it in memory.
#[derive(Default)]
pub struct Revision {
    /// A registry that is loaded again has another cache.
    cache: Weak<ParseCache>,
    next_offset: i64,
}

impl PartialEq for Revision {
    fn eq(&self, other: &Self) -> bool {
        self.cache.ptr_eq(&other.cache) && self.next_offset == other.next_offset
    }
}

#[derive(Clone, Copy, Default)]
struct IdCounter {
    highest: i32,
    /// The highest id in the record that outlasts permanent deletion.
    saved: i32,
}

/// Finds the versions that have a key, in the order of their subjects and numbers.
#[derive(Clone)]
struct Index<K>(OrdMap<(K, Subject, i32), Arc<Version>>);

impl<K> Default for Index<K> {
    fn default() -> Self {
        Self(OrdMap::new())
    }
}

impl<K: Ord + Clone> Index<K> {
    fn set(&mut self, key: K, version: &Arc<Version>, present: bool) {
        let key = (key, version.subject.clone(), version.number);
        if present {
            self.0.insert(key, version.clone());
        } else {
            self.0.remove(&key);
        }
    }

    /// `scope` is a subject, a context, or `None` for all contexts.
    fn find<'a>(&'a self, key: K, scope: Option<&Subject>) -> impl Iterator<Item = &'a Version> + use<'a, K> {
        let scope = scope.cloned();
        (self.0.range((key.clone(), scope.clone().unwrap_or_default(), i32::MIN)..))
            .take_while(move |((found, subject, _), _)| {
                *found == key && scope.as_ref().is_none_or(|s| covers(s, subject))
            })
            .map(|(_, version)| &**version)
    }
}

fn covers(scope: &Subject, subject: &Subject) -> bool {
    if scope.is_context() { scope.shares_context(subject) } else { scope == subject }
}

/// Redpanda's nodes write without a leader. Each names the offset that it expects, and a record
/// that finds this offset taken has lost. A mirror changes offsets, so a `seq` that differs from
/// the offset proves nothing by itself: it must also be taken by an earlier record.
#[derive(Clone, Default)]
struct Sequence {
    taken: Option<i64>,
    offsets_kept: bool,
}

impl Sequence {
    /// A record that `may_be_repeated` by a mirror has no offset of its own in the original.
    fn admits(&mut self, offset: i64, seq: Option<i64>, may_be_repeated: bool) -> bool {
        let lost = seq.is_some_and(|seq| seq != offset && Some(seq) <= self.taken);
        if let Some(seq) = seq.filter(|_| !lost) {
            *self = Self { taken: Some(seq), offsets_kept: seq == offset };
        } else if self.offsets_kept && !(lost && may_be_repeated) {
            self.taken = Some(offset);
        }
        !lost
    }
}

impl Registry {
    /// Applies the next record of `_schemas`, which must not be a control record. It parses no
    /// schema. A record that cannot be used is skipped, and the reason is returned for the log.
    pub fn replay(&mut self, offset: i64, key: &[u8], value: Option<&[u8]>) -> Option<Skipped> {
        self.next_offset = offset.saturating_add(1);
        self.apply(offset, key, value).err()
    }

    /// The offset after the last record that was replayed.
    pub fn next_offset(&self) -> i64 {
        self.next_offset
    }

    pub fn revision(&self) -> Revision {
        Revision { cache: Arc::downgrade(&self.cache), next_offset: self.next_offset }
    }

    /// Counts soft-deleted subjects too.
    pub fn subject_count(&self) -> usize {
        self.subjects.len()
    }

    /// Counts soft-deleted versions too.
    pub fn version_count(&self) -> usize {
        self.by_id.0.len()
    }

    /// Whether any subject lies outside the default context.
    pub fn has_contexts(&self) -> bool {
        self.subjects.get_max().is_some_and(|(subject, _)| !subject.in_default_context())
    }

    fn apply(&mut self, offset: i64, spelling: &[u8], bytes: Option<&[u8]>) -> Result<(), Skipped> {
        let (key, seq) = Key::parse(spelling)?;
        let mut is_new_key = false;
        if bytes.is_none() {
            self.foreign_keys.remove(&(key.clone(), spelling.to_vec()));
        } else if matches!(key, Key::Schema(..) | Key::Config(_) | Key::Mode(_) | Key::Context(_))
            && key.to_bytes() != spelling
        {
            is_new_key = self.foreign_keys.insert((key.clone(), spelling.to_vec())).is_none();
        }
        // A tombstone repeats the key of the record that it removes, with that record's `seq`.
        if !self.sequence.admits(offset, bytes.and(seq), !is_new_key) {
            return Err(Skipped::LostRace);
        }
        let field = |value: &Object, name: &str| value.get(name).and_then(int).ok_or(Skipped::UnreadableValue);
        match (key, parse_value(bytes)?) {
            (Key::Schema(subject, number), Some(value)) => {
                self.count_id(subject.context(), field(&value, "id")?, false);
                self.insert(Version::from_record(subject, number, value).ok_or(Skipped::UnreadableValue)?);
            }
            (Key::Schema(subject, number), None) => self.remove(&subject, number),
            (Key::Config(scope), value) => set(&mut self.configs, &mut self.memory, scope, value),
            (Key::Mode(scope), value) => set(&mut self.modes, &mut self.memory, scope, value),
            (Key::DeleteSubject(subject), Some(value)) => {
                // Redpanda names no version.
                let up_to = if value.contains_key("version") { field(&value, "version")? } else { i32::MAX };
                self.soft_delete(&subject, up_to);
            }
            (Key::ClearSubject(scope), Some(_)) => self.clear(&scope),
            (Key::Context(context), Some(_)) => drop(self.contexts.insert(context)),
            (Key::Context(context), None) => drop(self.contexts.remove(&context)),
            (Key::HighestId(context), Some(value)) => self.count_id(context, field(&value, "id")?, true),
            (Key::DeleteSubject(_) | Key::ClearSubject(_) | Key::HighestId(_), None) | (Key::Noop, _) => {}
        }
        Ok(())
    }

    fn count_id(&mut self, context: Subject, id: i32, saved: bool) {
        let counter = self.ids.entry(context).or_default();
        counter.highest = counter.highest.max(id);
        if saved {
            counter.saved = id;
        }
    }

    fn insert(&mut self, mut version: Version) {
        let content = &version.content;
        // Equal contents share their memory and their entry in the cache.
        let twin = self.by_hash.0.get_next(&(content.guid, Subject::default(), 0));
        let twin = twin.filter(|((hash, ..), _)| *hash == content.guid).map(|(_, twin)| &twin.content);
        if let Some(twin) = twin.filter(|twin| twin.guid == content.guid && *twin == content) {
            version.content = twin.clone();
        }
        let version = Arc::new(version);
        let versions = self.subjects.entry(version.subject.clone()).or_default();
        if let Some(replaced) = versions.insert(version.number, version.clone()) {
            self.index(&replaced, false);
        }
        self.index(&version, true);
    }

    fn remove(&mut self, subject: &Subject, number: i32) {
        let Some(versions) = self.subjects.get_mut(subject) else { return };
        let Some(removed) = versions.remove(&number) else { return };
        if versions.is_empty() {
            self.subjects.remove(subject);
        }
        self.index(&removed, false);
    }

    fn count_memory(&mut self, version: &Version, present: bool) {
        let Content { text, references, contract, .. } = &*version.content;
        let address = Arc::as_ptr(&version.content).addr();
        let others = self.content_uses.remove(&address).unwrap_or(0) - usize::from(!present);
        if present || others > 0 {
            self.content_uses.insert(address, others + usize::from(present));
        }
        let mut memory = ENTRY_MEMORY + version.subject.as_str().len();
        memory += references.iter().map(|it| ENTRY_MEMORY / 4 + it.name.len() + 2 * it.subject.len()).sum::<usize>();
        if others == 0 {
            memory += ENTRY_MEMORY / 2 + text.len() + held_memory(&contract.metadata) + held_memory(&contract.rule_set);
        }
        self.memory = if present { self.memory + memory } else { self.memory - memory };
    }

    fn index(&mut self, version: &Arc<Version>, present: bool) {
        self.count_memory(version, present);
        let Content { digest, guid, references, .. } = &*version.content;
        self.by_id.set(version.id, version, present);
        self.by_hash.set(*digest, version, present);
        if guid != digest {
            self.by_hash.set(*guid, version, present);
        }
        for reference in references {
            self.by_reference.set((version.subject.resolve(&reference.subject), reference.version), version, present);
        }
    }

    fn soft_delete(&mut self, subject: &Subject, up_to: i32) {
        let versions: Vec<_> = self.live_versions(subject).filter(|it| it.number <= up_to).cloned().collect();
        for version in versions {
            self.insert(Version { deleted: true, ..version });
        }
    }

    fn clear(&mut self, scope: &Subject) {
        let versions = self.subjects_in(scope).flat_map(|subject| self.versions(subject));
        let versions: Vec<_> = versions.filter(|version| version.deleted).cloned().collect();
        for version in versions {
            self.remove(&version.subject, version.number);
            self.foreign_keys.insert((version.key(), version.key().to_bytes()));
        }
    }

    /// The subjects that are not below `start`, soft-deleted ones too.
    pub fn subjects_from<'a>(&'a self, start: &Subject) -> impl Iterator<Item = &'a Subject> + use<'a> {
        self.subjects.range(start.clone()..).map(|(subject, _)| subject)
    }

    /// `scope` is a subject or a context.
    pub(super) fn subjects_in<'a>(&'a self, scope: &'a Subject) -> impl Iterator<Item = &'a Subject> {
        self.subjects_from(scope).take_while(|subject| covers(scope, subject))
    }

    /// Oldest first, soft-deleted ones too.
    pub fn versions<'a>(&'a self, subject: &Subject) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.subjects.get(subject).into_iter().flatten().map(|(_, version)| &**version)
    }

    pub fn live_versions<'a>(&'a self, subject: &Subject) -> impl DoubleEndedIterator<Item = &'a Version> + use<'a> {
        self.versions(subject).filter(|version| !version.deleted)
    }

    pub fn latest(&self, subject: &Subject) -> Option<&Version> {
        self.live_versions(subject).next_back()
    }

    /// -1 is the latest version. Any other number also finds a soft-deleted one.
    pub fn version(&self, subject: &Subject, number: i32) -> Option<&Version> {
        if number == -1 { self.latest(subject) } else { self.subjects.get(subject)?.get(&number).map(|it| &**it) }
    }

    pub(super) fn with_id<'a>(
        &'a self,
        id: i32,
        scope: Option<&Subject>,
    ) -> impl Iterator<Item = &'a Version> + use<'a> {
        self.by_id.find(id, scope)
    }

    pub(super) fn with_hash<'a>(
        &'a self,
        hash: Guid,
        scope: Option<&Subject>,
    ) -> impl Iterator<Item = &'a Version> + use<'a> {
        self.by_hash.find(hash, scope)
    }

    pub(super) fn referring_to<'a>(&'a self, version: &Version) -> impl Iterator<Item = &'a Version> + use<'a> {
        self.by_reference.find((version.subject.clone(), version.number), None)
    }

    pub(super) fn highest_id(&self, subject: &Subject) -> i32 {
        self.ids.get(&subject.context()).map_or(0, |counter| counter.highest)
    }

    /// The record that must precede the tombstone of a schema, so that its id is never given again.
    pub(super) fn save_highest_id(&self, subject: &Subject) -> Option<Record> {
        let counter = self.ids.get(&subject.context()).filter(|counter| counter.saved < counter.highest)?;
        Some(Key::HighestId(subject.context()).with(object([("id", counter.highest.into())])))
    }

    /// One for each spelling of the key. A spelling without one would return after compaction.
    pub(super) fn tombstones(&self, key: &Key) -> Vec<Record> {
        let ours = key.to_bytes();
        let foreign = self.foreign_keys.range((key.clone(), Vec::new())..).take_while(|(found, _)| found == key);
        let mut keys: Vec<_> = foreign.map(|(_, spelling)| spelling.clone()).filter(|it| *it != ours).collect();
        keys.push(ours);
        keys.into_iter().map(|key| Record { key, value: None }).collect()
    }

    /// Tombstones for versions that another registry removed, but whose records it left in the log.
    pub(super) fn tombstones_of_leftovers(&self, subject: &Subject) -> Vec<Record> {
        let start = |number| (Key::Schema(subject.clone(), number), Vec::new());
        (self.foreign_keys.range(start(0)..start(i32::MAX)))
            .filter(|(key, _)| matches!(key, Key::Schema(_, number) if self.version(subject, *number).is_none()))
            .map(|(_, spelling)| Record { key: spelling.clone(), value: None })
            .collect()
    }
}

fn set(settings: &mut OrdMap<Subject, Arc<Object>>, memory: &mut usize, scope: Subject, value: Option<Object>) {
    let fixed = ENTRY_MEMORY + scope.as_str().len();
    // Rounding lets a full registry still change a level or a mode.
    let memory_of = |it: &Object| fixed + it.values().map(held_memory).sum::<usize>().next_multiple_of(ENTRY_MEMORY);
    *memory += value.as_ref().map_or(0, memory_of);
    let replaced = match value {
        Some(value) => settings.insert(scope, Arc::new(value)),
        None => settings.remove(&scope),
    };
    *memory -= replaced.as_deref().map_or(0, memory_of);
}
