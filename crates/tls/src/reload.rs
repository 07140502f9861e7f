//! Certificate rotation: reloads a TLS configuration when its settings or files change. Existing
//! connections are unaffected.
//!
//! Files are compared by content. They are small, and modification times miss a change within one
//! clock tick, or a retargeted symlink.

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

use parking_lot::{Mutex, RwLock};
use tracing::{info, warn};

use crate::certificate::unix_time;
use crate::error::TlsError;
use crate::explain::{Side, explain};
use crate::identity::{Identities, date_warning};
use crate::settings::{ClientAuth, JVM_TRUSTSTORE, TlsSettings};
use crate::store;
use crate::trust::Trust;
use crate::validity::{self, Validity};

/// Everything that a configuration is made of.
#[derive(PartialEq)]
pub(crate) struct Inputs {
    pub settings: TlsSettings,
    keystore: Vec<u8>,
    /// An error in reading the JVM's truststore is kept here instead of failing the load, because a listener that
    /// verifies no certificates does not need the truststore.
    truststore: Result<Vec<u8>, TlsError>,
}

impl Inputs {
    pub fn read(settings: TlsSettings) -> Result<Inputs, TlsError> {
        let keystore = settings.keystore.as_ref().map_or(Ok(Vec::new()), store::read)?;
        let truststore = match &settings.truststore {
            Some(of_jvm) if of_jvm.setting == JVM_TRUSTSTORE => store::read(of_jvm),
            Some(own) => Ok(store::read(own)?),
            None => Ok(Vec::new()),
        };
        Ok(Inputs { settings, keystore, truststore })
    }

    pub fn identities(&self) -> Result<Identities, TlsError> {
        let Some(settings) = &self.settings.keystore else { return Ok(Identities::default()) };
        let keys = store::keys(&self.keystore, settings);
        keys.and_then(|keys| Identities::new(&keys, SystemTime::now())).map_err(|error| error.about(settings))
    }

    pub fn trust(&self) -> Result<Trust, TlsError> {
        if let Some(option) = self.settings.revocation {
            return Err(TlsError::new(format!(
                "{option}=true is not supported, so revoked certificates would be accepted; deny their principals \
                 with ACLs, and remove the option"
            )));
        }
        let Some(settings) = &self.settings.truststore else { return Trust::of_system() };
        let bytes = self.truststore.as_ref().map_err(TlsError::clone)?;
        store::trusted(bytes, settings).and_then(Trust::new).map_err(|error| error.about(settings))
    }
}

pub(crate) struct Loaded<C> {
    pub inputs: Inputs,
    pub identities: Arc<Identities>,
    pub config: Arc<C>,
    validities: OnceLock<Vec<Validity>>,
}

type Build<C> = fn(&Inputs, Arc<Identities>) -> Result<C, TlsError>;

impl<C> Loaded<C> {
    fn new(inputs: Inputs, build: Build<C>) -> Result<Loaded<C>, TlsError> {
        let identities = Arc::new(inputs.identities()?);
        let config = Arc::new(build(&inputs, identities.clone())?);
        Ok(Loaded { inputs, identities, config, validities: OnceLock::new() })
    }

    pub fn validities(&self) -> Vec<Validity> {
        let find = || {
            // The system's CAs are left out, because reading them could block.
            let trust = self.inputs.settings.truststore.as_ref().and_then(|_| self.inputs.trust().ok());
            validity::of_path(self.identities.first_chain(), trust.as_ref())
        };
        self.validities.get_or_init(find).clone()
    }

    /// Whether a node with the same stores would accept this one, as a server and as a client.
    fn check_trusts_itself(&self) -> Result<(), TlsError> {
        let (settings, now) = (&self.inputs.settings, unix_time(SystemTime::now()));
        let any = |side, mut results: Vec<Result<(), rustls::Error>>| {
            results.sort_by_key(Result::is_ok);
            let rejected = |error| TlsError::new(format!("nodes would reject each other: {}", explain(&error, side)));
            results.pop().unwrap_or(Ok(())).map_err(rejected)
        };
        let (trust, chains) = (self.inputs.trust()?, || self.identities.chains());
        any(Side::Client, chains().map(|(own, issuers)| trust.verify_server(own, issuers, now)).collect())?;
        if settings.client_auth() == ClientAuth::None {
            return Ok(());
        }
        any(Side::Server, chains().map(|(own, issuers)| trust.verify_client(own, issuers, now)).collect())
    }

    /// Checks that this configuration may replace `old`. Peers identify a node by its certificate's subject and hosts,
    /// so they would reject the node if the new certificate lacked these.
    fn check_follows(&self, old: &Loaded<C>) -> Result<(), TlsError> {
        let (settings, before) = (&self.inputs.settings, &old.inputs.settings);
        if (before.keystore.is_some() && settings.keystore.is_none())
            || (before.truststore.is_some() && settings.truststore.is_none())
        {
            return Err(TlsError::new("a keystore or truststore can be replaced, but not removed without a restart"));
        }
        if self.inputs.keystore == old.inputs.keystore || before.keystore.is_none() {
            return Ok(());
        }
        let now = SystemTime::now();
        let invalid = self.identities.leaves().next().filter(|leaf| leaf.check_dates(now).is_err());
        if let Some(problem) = invalid.and_then(|leaf| date_warning(&leaf, now)) {
            return Err(TlsError::new(problem));
        }
        let [subjects, old_subjects] = [self, old].map(|loaded| {
            let mut subjects: Vec<String> = loaded.identities.leaves().map(|leaf| leaf.subject_name()).collect();
            subjects.sort();
            subjects.dedup();
            subjects.join("; ")
        });
        if !settings.allows_dn_changes && subjects != old_subjects {
            return Err(TlsError::new(format!(
                "the subject would change from {old_subjects} to {subjects}; keep it, restart, or set \
                 ssl.allow.dn.changes=true"
            )));
        }
        let hosts: Vec<String> = self.identities.leaves().flat_map(|leaf| leaf.alternative_hosts()).collect();
        match old.identities.leaves().flat_map(|leaf| leaf.alternative_hosts()).find(|host| !hosts.contains(host)) {
            Some(lost) if !settings.allows_san_changes => Err(TlsError::new(format!(
                "the new certificate lacks the host {lost}; add it, restart, or set ssl.allow.san.changes=true"
            ))),
            _ => Ok(()),
        }
    }
}

pub(crate) struct Reloadable<C> {
    pub label: String,
    build: Build<C>,
    current: RwLock<Arc<Loaded<C>>>,
    /// The failure that was logged last. The mutex also ensures that only one reload runs at a time.
    logged: Mutex<Option<TlsError>>,
}

impl<C> fmt::Debug for Reloadable<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.label)
    }
}

impl<C> Reloadable<C> {
    pub fn new(label: &str, settings: TlsSettings, build: Build<C>) -> Result<Reloadable<C>, TlsError> {
        let current = RwLock::new(Arc::new(Loaded::new(Inputs::read(settings)?, build)?));
        Ok(Reloadable { label: label.to_owned(), build, current, logged: Mutex::new(None) })
    }

    pub fn current(&self) -> Arc<Loaded<C>> {
        self.current.read().clone()
    }

    /// Returns the error of the last reload, if it failed. Blocks while a reload is running.
    pub fn reload_failure(&self) -> Option<TlsError> {
        self.logged.lock().clone()
    }

    /// Loads and checks the configuration that would replace the current one. Returns `None` if nothing has changed.
    pub fn replacement(&self, settings: &TlsSettings) -> Result<Option<Loaded<C>>, TlsError> {
        let (old, inputs) = (self.current(), Inputs::read(settings.clone())?);
        if inputs == old.inputs {
            return Ok(None);
        }
        let new = Loaded::new(inputs, self.build)?;
        new.check_follows(&old)?;
        // Require this check only if the old configuration passes it. A truststore that contains only the other nodes'
        // certificates never passes.
        if settings.is_between_nodes && old.check_trusts_itself().is_ok() {
            new.check_trusts_itself()?;
        }
        Ok(Some(new))
    }

    /// Returns whether the configuration was replaced. A failed reload is retried on every call, because the file may
    /// have become readable, or the certificate may have become valid.
    pub fn reload_if_changed(&self, settings: &TlsSettings) -> bool {
        let mut logged = self.logged.lock();
        match self.replacement(settings) {
            Ok(replacement) => {
                *logged = None;
                let Some(new) = replacement else { return false };
                *self.current.write() = Arc::new(new);
                info!("{}: new connections use the changed certificates and TLS settings", self.label);
                true
            }
            Err(error) => {
                if logged.as_ref() != Some(&error) {
                    warn!(
                        "{}: keeps its certificates and TLS settings, as the new ones are unusable: {error}",
                        self.label
                    );
                }
                *logged = Some(error);
                false
            }
        }
    }
}
