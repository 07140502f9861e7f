//! Tells connections that the credential of their session was revoked. Idle connections are told too, so that they
//! cannot continue when a new user gets the same name.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use raftsman_env::sync::Mutex;
use raftsman_sasl::{Credentials, StoredCredential};
use tokio::sync::oneshot;

/// A listener's sessions whose credentials are in the metadata.
#[derive(Clone, Default)]
pub(super) struct RevocableSessions(Arc<Mutex<Sessions>>);

#[derive(Default)]
struct Sessions {
    next_id: u64,
    /// Dropping a sender revokes its session.
    by_credential: BTreeMap<StoredCredential, BTreeMap<u64, oneshot::Sender<()>>>,
}

/// One session's entry in [`RevocableSessions`], which is removed when this is dropped.
pub(super) struct Revocation {
    sessions: RevocableSessions,
    credential: StoredCredential,
    id: u64,
    receiver: oneshot::Receiver<()>,
}

impl RevocableSessions {
    pub fn add(&self, credential: StoredCredential, credentials: &dyn Credentials) -> Revocation {
        let (sender, receiver) = oneshot::channel();
        let mut sessions = self.0.lock();
        sessions.next_id += 1;
        let id = sessions.next_id;
        // The credential may have been revoked since it was verified. Under the lock, no revocation is missed.
        if !credential.is_revoked(credentials) {
            sessions.by_credential.entry(credential.clone()).or_default().insert(id, sender);
        }
        Revocation { sessions: self.clone(), credential, id, receiver }
    }

    pub fn end_revoked(&self, credentials: &dyn Credentials) {
        self.0.lock().by_credential.retain(|credential, _| !credential.is_revoked(credentials));
    }
}

impl Revocation {
    /// Ready once the credential is revoked.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.receiver.is_terminated() { Poll::Ready(()) } else { Pin::new(&mut self.receiver).poll(cx).map(drop) }
    }
}

impl Drop for Revocation {
    fn drop(&mut self) {
        let by_credential = &mut self.sessions.0.lock().by_credential;
        if let Some(senders) = by_credential.get_mut(&self.credential) {
            senders.remove(&self.id);
            if senders.is_empty() {
                by_credential.remove(&self.credential);
            }
        }
    }
}
