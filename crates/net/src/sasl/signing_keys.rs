//! An OAuth provider's signing keys (JWKS), refreshed by a dedicated thread.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::runtime::{BoxFuture, current_thread};
use raftsman_env::sync::Mutex;
use raftsman_env::thread;
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_sasl::KeySet;
use raftsman_types::{MonotonicTime, Recurrence, Streaks};
use tokio::sync::{mpsc, watch};

use crate::dial::{Provider, ProviderError};

/// The minimum time between two fetches of the signing keys. The limit is needed because anyone can trigger a fetch by
/// sending a token signed with an unknown key.
pub(crate) const REFETCH_PAUSE: Duration = Duration::from_secs(3);
/// The pause after a failed fetch.
const FAILURE_BACKOFF: Duration = Duration::from_secs(10);
/// How long a token waits for its key. Shorter than the timeouts of clients.
const MAX_KEY_WAIT: Duration = Duration::from_secs(8);

/// The OAuth provider's JWKS endpoint, which serves the keys for verifying tokens, and how to refresh them.
#[derive(Debug, Clone)]
pub struct KeySource {
    pub provider: Provider,
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh: Duration,
    pub at_startup: KeysAtStartup,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeysAtStartup {
    /// Startup fails if the keys cannot be fetched, as in Kafka.
    Required,
    /// Startup waits for the keys, but continues if they cannot be fetched.
    Awaited,
    /// Startup does not wait.
    InBackground,
}

/// The signing keys could not be fetched yet, or not again.
#[derive(Debug, Clone)]
pub struct KeyFailure {
    /// Names the provider, and has no secret.
    pub error: String,
    /// Whether the first fetch is still running.
    pub is_pending: bool,
    pub since: Instant,
    /// Whether tokens keep being rejected because their key is not among the cached ones.
    pub rejects_tokens: bool,
}

type SharedFailure = Arc<Mutex<Option<KeyFailure>>>;

/// The current keys. Dropping this value stops the refresh thread.
pub(super) struct SigningKeys {
    current: watch::Receiver<Option<Arc<KeySet>>>,
    /// When the last finished fetch began.
    last_fetch: watch::Receiver<Option<Instant>>,
    refetch: mpsc::Sender<()>,
    failure: SharedFailure,
    unknown_keys: Mutex<Streaks<()>>,
}

impl SigningKeys {
    /// Blocks until the keys are fetched or the retries are exhausted, unless they are fetched in the background.
    pub fn start(source: KeySource) -> Result<SigningKeys, String> {
        let waits = source.at_startup != KeysAtStartup::InBackground;
        let first = match waits.then(|| source.provider.retry_at_startup(|| source.fetch())) {
            Some(Err(why)) if source.at_startup == KeysAtStartup::Awaited => {
                tracing::warn!("OAUTHBEARER authentication fails until signing keys (JWKS) are loaded from {why}");
                None
            }
            first => first.transpose()?,
        };
        let error = format!("{}: no response yet", source.provider);
        let failure = first.is_none().then(|| KeyFailure {
            error,
            is_pending: true,
            since: Instant::now(),
            rejects_tokens: false,
        });
        let failure = Arc::new(Mutex::new(failure));
        let shared = failure.clone();
        let (publish, current) = watch::channel(first);
        let (refetch, wanted) = mpsc::channel(1);
        let (finished, last_fetch) = watch::channel(None);
        let started = thread::Builder::new().name("jwks".to_owned()).spawn(move || match current_thread().build() {
            Ok(runtime) => runtime.block_on(source.follow(&publish, &finished, &shared, wanted)),
            Err(error) => tracing::error!("the keys of {} will not be fetched again: {error}", source.provider),
        });
        started.map_err(|error| format!("no thread to fetch keys: {error}"))?;
        Ok(SigningKeys { current, last_fetch, refetch, failure, unknown_keys: Mutex::new(Streaks::new(1)) })
    }

    pub fn failure(&self, now: MonotonicTime) -> Option<KeyFailure> {
        let rejects_tokens = self.unknown_keys.lock().lasting(now).next().is_some();
        Some(KeyFailure { rejects_tokens, ..self.failure.lock().clone()? })
    }

    /// Records that a client was rejected because its token's key is unknown.
    pub fn record_unknown_key(&self, now: MonotonicTime) {
        self.unknown_keys.lock().record(now, Recurrence::RETRIES, (), ());
    }

    pub fn current(&self) -> Option<Arc<KeySet>> {
        self.current.borrow().clone()
    }

    /// Fetches the keys again, because a provider may sign with a new key as soon as it has published it. The future
    /// tells whether the keys are now at least as new as this call. It does not wait while the provider is down.
    pub fn refresh(&self) -> BoxFuture<'static, bool> {
        let (requested, mut last_fetch, failure) = (Instant::now(), self.last_fetch.clone(), self.failure.clone());
        // A full channel means that a fetch is already requested.
        let _ = self.refetch.try_send(());
        Box::pin(async move {
            let is_up = || failure.lock().is_none();
            let fetched = last_fetch.wait_for(|began| began.is_some_and(|began| began >= requested) || !is_up());
            timeout(MAX_KEY_WAIT, fetched).await.is_ok_and(|fetched| fetched.is_ok()) && is_up()
        })
    }
}

impl KeySource {
    async fn fetch(&self) -> Result<Arc<KeySet>, ProviderError> {
        let keys = KeySet::read(&self.provider.ask(None).await?);
        keys.map(Arc::new).map_err(|why| self.provider.unusable(why))
    }

    async fn follow(
        &self,
        publish: &watch::Sender<Option<Arc<KeySet>>>,
        finished: &watch::Sender<Option<Instant>>,
        failure: &SharedFailure,
        mut wanted: mpsc::Receiver<()>,
    ) {
        let mut wait = if publish.borrow().is_some() { self.refresh } else { Duration::ZERO };
        while timeout(wait, wanted.recv()).await != Ok(None) {
            let began = Instant::now();
            let fetched = self.fetch().await;
            let pause = if fetched.is_ok() { REFETCH_PAUSE } else { FAILURE_BACKOFF }.min(self.refresh);
            let since = failure.lock().as_ref().map_or_else(Instant::now, |earlier| earlier.since);
            let error = fetched.as_ref().err().map(ToString::to_string);
            *failure.lock() = error.map(|error| KeyFailure { error, is_pending: false, since, rejects_tokens: false });
            wait = match fetched {
                Ok(keys) => {
                    if publish.send_replace(Some(keys.clone())) != Some(keys) {
                        tracing::info!("the keys of {} have changed", self.provider);
                    }
                    self.refresh - pause
                }
                Err(error) if publish.borrow().is_none() => {
                    tracing::warn!("there are still no keys from {error}");
                    Duration::ZERO
                }
                Err(error) => {
                    tracing::warn!("OAuth tokens are verified with the cached signing keys: {error}");
                    Duration::ZERO
                }
            };
            finished.send_replace(Some(began));
            sleep(pause).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_rejects_tokens_only_while_unknown_keys_keep_arriving() {
        let since = Instant::now();
        let at = |seconds: u64| MonotonicTime::from_millis(1000 * seconds);
        let failure = KeyFailure { error: String::new(), is_pending: false, since, rejects_tokens: false };
        let keys = SigningKeys {
            current: watch::channel(None).1,
            last_fetch: watch::channel(None).1,
            refetch: mpsc::channel(1).0,
            failure: Arc::new(Mutex::new(Some(failure))),
            unknown_keys: Mutex::new(Streaks::new(1)),
        };
        for (now, expected) in [(0, false), (10, false), (20, true), (60, false)] {
            keys.record_unknown_key(at(now));
            assert_eq!(keys.failure(at(now)).unwrap().rejects_tokens, expected, "{now}");
        }
    }
}
