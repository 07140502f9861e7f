//! Collects the warnings that startup code logs, so that the check can print them.

use std::fmt::Debug;
use std::sync::Arc;

use raftsman_env::sync::Mutex;
use tracing::field::Field;
use tracing::{Event, Level};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::{Layer, Registry};

/// Returns the distinct warnings that `work` logs on this thread, whatever the log level is.
pub(super) fn logged_by(work: impl FnOnce()) -> Vec<String> {
    let warnings = Arc::<Mutex<Vec<String>>>::default();
    tracing::subscriber::with_default(Registry::default().with(Collector(warnings.clone())), work);
    std::mem::take(&mut warnings.lock())
}

struct Collector(Arc<Mutex<Vec<String>>>);

impl Layer<Registry> for Collector {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, Registry>) {
        if *event.metadata().level() > Level::WARN {
            return;
        }
        let mut parts = Vec::new();
        event.record(&mut |field: &Field, value: &dyn Debug| {
            parts.push(if field.name() == "message" { format!("{value:?}") } else { format!("{field}={value:?}") });
        });
        let (line, mut warnings) = (parts.join(" "), self.0.lock());
        if !warnings.contains(&line) {
            warnings.push(line);
        }
    }
}
