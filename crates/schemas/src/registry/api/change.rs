//! The requests that write, apart from registering: deletions, configs and modes.

use serde_json::json;

use super::body::check_name;
use super::request::{Change, Filter};
use super::response::{Rejection, Reply, describe};
use super::{Call, ok};
use crate::registry::record::Key;
use crate::registry::settings::Mode;
use crate::registry::{Object, Record, Subject, Version, object};

/// How many of the schemas that refer to a version a rejection names.
const MAX_NAMED_IDS: usize = 20;

impl<'a> Call<'a> {
    /// The records are dropped if the reply is a rejection.
    pub(super) fn change(&self, change: &Change, records: &mut Vec<Record>) -> Reply {
        let Self { registry, subject, .. } = self;
        if !matches!(change, Change::Register(..) | Change::SetMode { .. } | Change::DeleteMode) {
            self.require_writable()?;
        }
        match *change {
            Change::Register(ref submission, view) => self.register(submission, view, records),
            Change::DeleteSubject { permanent } => self.delete_subject(permanent, records),
            Change::DeleteVersion { number, permanent } => self.delete_version(number, permanent, records),
            Change::DeleteContext => {
                if registry.subjects_in(subject).next().is_some() {
                    return Err(Rejection::ContextNotEmpty(subject.context_name().into()));
                }
                records.extend(registry.tombstones(&Key::Context(subject.clone())));
                ok(subject.context_name())
            }
            Change::SetConfig(ref changes) => self.set_config(changes, records),
            Change::DeleteConfig => {
                self.require_setting(registry.configs.contains_key(subject))?;
                records.extend(registry.tombstones(&Key::Config(subject.clone())));
                // Confluent's clients read the config that was deleted, and franz-go reads
                // `compatibility` as the level that applies from now on.
                let mut after = (*registry).clone();
                after.configs.remove(subject);
                let mut config = self.config(false);
                config.insert("compatibility".into(), after.level(subject).name().into());
                ok(config)
            }
            Change::SetMode { mode, force } => self.set_mode(mode, force, records),
            Change::DeleteMode => {
                self.require_setting(registry.modes.contains_key(subject))?;
                records.extend(registry.tombstones(&Key::Mode(subject.clone())));
                ok(json!({"mode": registry.own_mode(subject).unwrap_or(Mode::ReadWrite).name()}))
            }
        }
    }

    pub(super) fn not_permitted(&self, reason: &str) -> Rejection {
        Rejection::NotPermitted(format!("Not permitted: {} {reason}", describe(&self.subject)))
    }

    pub(super) fn require_writable(&self) -> Result<(), Rejection> {
        match self.registry.mode(&self.subject) {
            Mode::ReadWrite | Mode::Import => Ok(()),
            Mode::ReadOnly | Mode::ReadOnlyOverride => Err(self.not_permitted("is in read-only mode")),
        }
    }

    fn require_setting(&self, is_set: bool) -> Result<(), Rejection> {
        if is_set || self.is_about_registry() { Ok(()) } else { Err(Rejection::NoSubject(self.subject.clone())) }
    }

    fn delete_subject(&self, permanent: bool, records: &mut Vec<Record>) -> Reply {
        let Self { registry, subject, .. } = self;
        let highest = self.version(-1, Filter::All)?.number;
        match (permanent, registry.latest(subject)) {
            (true, Some(_)) => return Err(Rejection::SubjectNotSoftDeleted(subject.clone())),
            (false, None) => return Err(Rejection::SubjectSoftDeleted(subject.clone())),
            _ => {}
        }
        let versions: Vec<_> = registry.versions(subject).filter(|version| version.deleted == permanent).collect();
        for version in &versions {
            self.require_unreferenced(version, |referrer| referrer.subject != *subject)?;
        }
        let mut tombstones = registry.tombstones_of_leftovers(subject);
        if permanent {
            tombstones.extend(versions.iter().flat_map(|version| registry.tombstones(&version.key())));
        } else {
            // Compaction keeps only the last of these records, so it covers all versions, also
            // those that an earlier one deleted.
            let value = object([("subject", subject.as_str().into()), ("version", highest.into())]);
            records.push(Key::DeleteSubject(subject.clone()).with(value));
        }
        if !tombstones.is_empty() {
            records.extend(registry.save_highest_id(subject).into_iter().chain(tombstones));
        }
        if registry.configs.contains_key(subject) {
            records.extend(registry.tombstones(&Key::Config(subject.clone())));
        }
        if registry.modes.contains_key(subject) {
            records.extend(registry.tombstones(&Key::Mode(subject.clone())));
        }
        ok(versions.iter().map(|version| version.number).collect::<Vec<_>>())
    }

    fn delete_version(&self, number: i32, permanent: bool, records: &mut Vec<Record>) -> Reply {
        let version = self.version(number, if number == -1 && !permanent { Filter::Live } else { Filter::All })?;
        match (permanent, version.deleted) {
            (true, false) => return Err(Rejection::VersionNotSoftDeleted(self.subject.clone(), version.number)),
            (false, true) => return Err(Rejection::VersionSoftDeleted(self.subject.clone(), version.number)),
            _ => {}
        }
        self.require_unreferenced(version, |_| true)?;
        if permanent {
            records.extend(self.registry.save_highest_id(&self.subject));
            records.extend(self.registry.tombstones(&version.key()));
        } else {
            records.push(Version { deleted: true, ..version.clone() }.to_record());
        }
        ok(version.number)
    }

    /// A soft-deleted schema is still served, so it keeps its imports from permanent deletion.
    fn require_unreferenced(&self, version: &Version, remains: impl Fn(&Version) -> bool) -> Result<(), Rejection> {
        let referrers =
            || self.registry.referring_to(version).filter(|it| remains(it) && (version.deleted || !it.deleted));
        if referrers().next().is_none() {
            return Ok(());
        }
        let ids: Vec<_> = self.visible_ids(referrers()).into_iter().take(MAX_NAMED_IDS).collect();
        // `referencedby` lists the live ones, and no request lists the others.
        let remedy = match (ids.is_empty(), version.deleted) {
            (true, _) => " They are in schemas that you may not read.".into(),
            (false, true) => format!(" First delete the schemas with the ids {ids:?} permanently."),
            (false, false) => String::new(),
        };
        Err(Rejection::Referenced(self.subject.clone(), version.number, remedy))
    }

    fn set_config(&self, changes: &Object, records: &mut Vec<Record>) -> Reply {
        let Self { registry, subject, .. } = self;
        check_name(subject)?;
        if let Some(alias) = changes.get("alias").and_then(|alias| alias.as_str()).map(|alias| subject.resolve(alias)) {
            check_name(&alias)?;
            if subject.is_context() || alias.is_context() {
                return Err(Rejection::InvalidSubject("an alias leads from one subject to another".into()));
            }
            if !self.may_see(&alias) {
                return Err(Rejection::Denied(super::Right::Read, alias));
            }
        }
        let mut config = registry.configs.get(subject).map(|config| Object::clone(config)).unwrap_or_default();
        config.extend(changes.clone());
        config.retain(|_, value| !value.is_null());
        records.push(Key::Config(subject.clone()).with(config));
        let mut echo = changes.clone();
        if let Some(level) = echo.remove("compatibilityLevel") {
            echo.insert("compatibility".into(), level);
        }
        ok(echo)
    }

    fn set_mode(&self, mode: Mode, force: bool, records: &mut Vec<Record>) -> Reply {
        let Self { registry, subject, .. } = self;
        check_name(subject)?;
        let is_live = |subject: &Subject| registry.latest(subject).is_some();
        let begins_import = mode == Mode::Import && registry.mode(subject) != Mode::Import;
        if begins_import && !force && registry.subjects_in(subject).any(is_live) {
            return Err(self.not_permitted("has schemas, and IMPORT needs an empty target or force=true"));
        }
        let value = object([("mode", mode.name().into())]);
        records.push(Key::Mode(subject.clone()).with(value.clone()));
        ok(value)
    }
}
