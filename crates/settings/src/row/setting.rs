use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;

use super::key::ConfigKey;
use crate::value::Value;

/// Marks settings of nodes: those of `server.properties`, and the dynamic ones of brokers.
#[derive(Debug)]
pub enum OfNode {}

#[derive(Debug)]
pub enum OfTopic {}

#[derive(Debug)]
pub enum OfGroup {}

/// Marks settings of subscriptions to clients' metrics.
#[derive(Debug)]
pub enum OfSubscription {}

/// A setting whose values have the type `T`. `Scope` says what has the setting, so that a topic's
/// setting cannot be read from a node. Only the table creates these.
#[derive(Debug)]
pub struct Setting<T, Scope = OfNode> {
    key: &'static ConfigKey,
    types: PhantomData<fn() -> (T, Scope)>,
}

impl<T, Scope> Setting<T, Scope> {
    pub const fn key(self) -> &'static ConfigKey {
        self.key
    }

    pub const fn name(self) -> &'static str {
        self.key.name
    }
}

impl<T: Value, Scope> Setting<T, Scope> {
    /// Runs at compile time, so a row whose type does not fit its allowed values does not compile.
    pub(crate) const fn new(key: &'static ConfigKey) -> Setting<T, Scope> {
        assert!(key.kind.shape() as u8 == T::SHAPE as u8, "the row's type does not fit its allowed values");
        Setting { key, types: PhantomData }
    }

    /// Parses a value without checking the row's bounds.
    pub fn parse(self, text: &str) -> Option<T> {
        T::from_text(text.trim())
    }

    /// `None` if the default is null in Kafka.
    pub fn default_value(self) -> Option<T> {
        self.parse(self.key.default?)
    }

    /// The value among the settings of a node's file or of a resource, if it is set there.
    pub fn set_in(self, values: &BTreeMap<impl Borrow<str> + Ord, impl AsRef<str>>) -> Option<T> {
        self.parse(values.get(self.name())?.as_ref())
    }

    /// Like [`Setting::set_in`], but falls back to the default.
    pub fn value_in(self, values: &BTreeMap<impl Borrow<str> + Ord, impl AsRef<str>>) -> Option<T> {
        self.set_in(values).or_else(|| self.default_value())
    }
}

// Derived implementations would require `T: Copy`.
impl<T, Scope> Copy for Setting<T, Scope> {}

impl<T, Scope> Clone for Setting<T, Scope> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T, Scope> fmt::Display for Setting<T, Scope> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
