//! Looks up the `sasl.*` settings of a listener or of a client.

use std::time::Duration;

use raftsman_net::Redaction;
use raftsman_sasl::Mechanism;
use raftsman_settings::listener::Prefixed;
use raftsman_settings::{Setting, Value, node};

use crate::input::{JavaOptions, Settings};

pub(super) trait CredentialValues {
    /// The configured value, or else the default. Never an empty string.
    fn text<T>(&self, setting: Setting<T>) -> Option<String>;

    fn java_options(&self) -> JavaOptions;

    /// Only a node's own settings name an outbound proxy, so that the properties of a cluster link cannot.
    fn proxy(&self) -> Option<String> {
        None
    }

    fn redaction(&self) -> Redaction {
        Redaction::default()
    }

    fn get<T: Value>(&self, setting: Setting<T>) -> Result<Option<T>, String> {
        let rejected =
            |text: &str| format!("{setting}={text} is not allowed: expected {}", setting.key().kind.allowed());
        self.text(setting).map(|text| setting.parse(&text).ok_or_else(|| rejected(&text))).transpose()
    }

    fn flag(&self, setting: Setting<bool>) -> Result<bool, String> {
        Ok(self.get(setting)? == Some(true))
    }

    fn millis<T: Value + Into<i64>>(&self, setting: Setting<T>) -> Result<Option<Duration>, String> {
        let millis = self.get(setting)?.map(|value| u64::try_from(value.into())).transpose();
        Ok(millis.map_err(|_| format!("{setting} must not be negative"))?.map(Duration::from_millis))
    }
}

/// A node's settings for one mechanism on one listener.
#[derive(Clone, Copy)]
pub(super) struct ListenerValues<'a> {
    pub settings: &'a Settings,
    pub listener: &'a str,
    pub mechanism: Mechanism,
}

impl ListenerValues<'_> {
    /// The prefixed form of the setting that takes precedence.
    pub fn key<T>(&self, setting: Setting<T>) -> Prefixed<T> {
        setting.of_authentication(self.listener, self.mechanism.name(), |key| self.settings.is_given(key))
    }
}

impl CredentialValues for ListenerValues<'_> {
    fn proxy(&self) -> Option<String> {
        self.text(node::SASL_OAUTHBEARER_PROXY_URL)
    }

    fn java_options(&self) -> JavaOptions {
        self.settings.java_options().clone()
    }

    fn text<T>(&self, setting: Setting<T>) -> Option<String> {
        self.settings.raw(&self.key(setting)).filter(|text| !text.is_empty()).map(str::to_owned)
    }
}

/// A client's properties, which have the names and defaults of a node's settings.
pub(super) struct ClientValues<'a>(pub &'a dyn Fn(&str) -> Option<String>, pub &'a Redaction);

impl CredentialValues for ClientValues<'_> {
    fn redaction(&self) -> Redaction {
        self.1.clone()
    }

    fn java_options(&self) -> JavaOptions {
        JavaOptions::of_process()
    }

    fn text<T>(&self, setting: Setting<T>) -> Option<String> {
        let is_set = |text: &String| !text.is_empty();
        self.0(setting.name()).filter(is_set).or_else(|| setting.key().default.map(str::to_owned).filter(is_set))
    }
}
