//! Configs and modes. A subject inherits unset values from its context, and then from the context
//! `.__GLOBAL`. `/config` and `/mode` are those of the default context.

use serde_json::Value;

use super::contract::Contract;
use super::{Level, Registry, Subject};

const GLOBAL_CONTEXT: &str = ":.__GLOBAL:";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    ReadWrite,
    ReadOnly,
    /// Read-only, whatever the scopes below it say.
    ReadOnlyOverride,
    Import,
}

impl Mode {
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadWrite => "READWRITE",
            Self::ReadOnly => "READONLY",
            Self::ReadOnlyOverride => "READONLY_OVERRIDE",
            Self::Import => "IMPORT",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        let all = [Self::ReadWrite, Self::ReadOnly, Self::ReadOnlyOverride, Self::Import];
        all.into_iter().find(|mode| mode.name().eq_ignore_ascii_case(name))
    }
}

fn scopes(subject: &Subject) -> [Subject; 3] {
    [subject.clone(), subject.context(), Subject::new(GLOBAL_CONTEXT)]
}

impl Registry {
    pub(super) fn own_setting(&self, scope: &Subject, name: &str) -> Option<&Value> {
        self.configs.get(scope)?.get(name).filter(|value| !value.is_null())
    }

    pub(super) fn setting(&self, subject: &Subject, name: &str) -> Option<&Value> {
        scopes(subject).iter().find_map(|scope| self.own_setting(scope, name))
    }

    /// The level that is in force for a subject.
    pub fn level(&self, subject: &Subject) -> Level {
        let level = self.setting(subject, "compatibilityLevel").and_then(Value::as_str);
        level.and_then(Level::from_name).unwrap_or_default()
    }

    /// The subject that this one is an alias of, or else itself. Aliases do not chain.
    pub(super) fn follow_alias(&self, subject: &Subject) -> Subject {
        let alias = self.own_setting(subject, "alias").and_then(Value::as_str).map(|alias| subject.resolve(alias));
        alias.filter(|alias| !alias.is_context() && !subject.is_context()).unwrap_or_else(|| subject.clone())
    }

    /// Adds the metadata and rules that the settings have as defaults and overrides.
    pub(super) fn complete_contract(&self, subject: &Subject, own: Contract) -> Contract {
        let setting = |name| self.setting(subject, name).cloned();
        let defaults = Contract::new(setting("defaultMetadata"), setting("defaultRuleSet"));
        defaults.under(own).under(Contract::new(setting("overrideMetadata"), setting("overrideRuleSet")))
    }

    /// A mode that this registry does not know forbids changes.
    pub(super) fn own_mode(&self, scope: &Subject) -> Option<Mode> {
        let name = self.modes.get(scope)?.get("mode")?.as_str()?;
        Some(Mode::from_name(name).unwrap_or(Mode::ReadOnly))
    }

    pub(super) fn mode(&self, subject: &Subject) -> Mode {
        let modes = scopes(subject).map(|scope| self.own_mode(&scope));
        if modes.contains(&Some(Mode::ReadOnlyOverride)) {
            return Mode::ReadOnlyOverride;
        }
        modes.into_iter().flatten().next().unwrap_or(Mode::ReadWrite)
    }
}
