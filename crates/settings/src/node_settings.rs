//! What a component reads its configuration from. The table of settings is the only place with a default.

use std::convert::Infallible;
use std::time::Duration;

use crate::{Holds, Setting, Value};

/// Kafka accepts any interval for a periodic task. This minimum avoids a busy loop.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// The static settings of a node. Each component has one `from_settings` that takes them.
pub trait NodeSettings {
    type Error;

    /// The configured value, or else the setting's default.
    fn get<T: Value>(&self, setting: Setting<T>) -> Option<T>;

    /// Parses the value as the numeric type that the caller uses.
    ///
    /// # Errors
    /// The type cannot hold the value.
    fn number<T, N: Holds<T>>(&self, setting: Setting<T>) -> Result<N, Self::Error>;

    fn flag(&self, setting: Setting<bool>) -> bool {
        self.get(setting) == Some(true)
    }

    /// # Errors
    /// The value is negative.
    fn millis<T>(&self, setting: Setting<T>) -> Result<Duration, Self::Error>
    where
        u64: Holds<T>,
    {
        self.number(setting).map(Duration::from_millis)
    }

    /// The interval of a periodic task.
    fn interval<T: Value + Into<i64>>(&self, setting: Setting<T>) -> Duration {
        let ms = self.get(setting).map_or(0, Into::into);
        Duration::from_millis(u64::try_from(ms).unwrap_or(0)).max(MIN_INTERVAL)
    }
}

/// The settings of a node that sets nothing.
#[derive(Debug, Clone, Copy)]
pub struct Defaults;

impl NodeSettings for Defaults {
    type Error = Infallible;

    fn get<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        setting.default_value()
    }

    fn number<T, N: Holds<T>>(&self, setting: Setting<T>) -> Result<N, Infallible> {
        let number = setting.key().default.and_then(|text| text.parse().ok());
        Ok(number.unwrap_or_else(|| panic!("{setting} has no default that fits its field")))
    }
}

/// Implements `Default` by calling the type's `from_settings` with [`Defaults`] and the further arguments.
#[macro_export]
macro_rules! default_from_settings {
    ($type:ty $(, $argument:expr)*) => {
        impl Default for $type {
            fn default() -> $type {
                let Ok(config) = <$type>::from_settings(&$crate::Defaults $(, $argument)*);
                config
            }
        }
    };
}
