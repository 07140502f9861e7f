//! A producer for each recent user, and the memory that users' requests may hold.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{Client, Producer, ProducerOptions};
use raftsman_env::sync::Mutex;
use raftsman_env::time::{Instant, timeout};
use raftsman_http::memory::PROXY_REQUESTS;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use crate::response::Failure;

const MAX_USERS: usize = 256;
/// A producer keeps a task for each partition that it has ever written to, so it is replaced.
const USER_LIFETIME: Duration = Duration::from_secs(600);
const USER_BYTES: usize = 48 << 20;
/// How long a request waits for memory. It is short, because requests that each hold a part may be
/// waiting for each other.
const SPACE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct User {
    pub client: Client,
    pub producer: Producer,
    /// Its share of [`PROXY_REQUESTS`], so that a throttled user does not hold up the others.
    space: Arc<Semaphore>,
    created: Instant,
}

/// By client id. A user who is removed lasts until its requests have ended.
#[derive(Default)]
pub(super) struct Users(Mutex<HashMap<String, Arc<User>>>);

impl Users {
    pub fn get(&self, id: String, client: impl FnOnce() -> Result<Client, Failure>) -> Result<Arc<User>, Failure> {
        let mut users = self.0.lock();
        if let Some(user) = users.get(&id) {
            return Ok(user.clone());
        }
        if users.len() >= MAX_USERS {
            let oldest = users.values().map(|user| user.created).min();
            users.retain(|_, user| Some(user.created) != oldest);
        }
        let client = client()?;
        let request_timeout = client.options().request_timeout;
        let batch_bytes = ProducerOptions::LARGE_BATCH_BYTES;
        let options = ProducerOptions { request_timeout, batch_bytes, ..ProducerOptions::default() };
        let producer = Producer::new(client.clone(), options);
        let user = User { client, producer, space: Arc::new(Semaphore::new(USER_BYTES)), created: Instant::now() };
        Ok(users.entry(id).or_insert(Arc::new(user)).clone())
    }

    pub fn expire(&self) {
        self.0.lock().retain(|_, user| user.created.elapsed() < USER_LIFETIME);
    }
}

/// Bytes that count against one user's memory until this is dropped.
#[derive(Default)]
pub(super) struct Charge(Option<(OwnedSemaphorePermit, SemaphorePermit<'static>)>);

impl Charge {
    pub fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |(own, _)| own.num_permits())
    }

    pub async fn add(&mut self, user: &User, bytes: usize) -> Result<(), Failure> {
        self.add_within(SPACE_TIMEOUT, user, bytes).await
    }

    pub async fn add_within(&mut self, max_wait: Duration, user: &User, bytes: usize) -> Result<(), Failure> {
        if self.bytes() + bytes > USER_BYTES {
            return Err(Failure::new(
                413,
                format!("the request needs more than {USER_BYTES} bytes: send smaller requests"),
            ));
        }
        let acquire = async {
            let own = user.space.clone().acquire_many_owned(bytes as u32).await.ok()?;
            Some((own, PROXY_REQUESTS.permits.acquire_many(bytes as u32).await.ok()?))
        };
        let full = || Failure::new(429, "too many records are waiting for their brokers: try again, and send less");
        let more = timeout(max_wait, acquire).await.ok().flatten().ok_or_else(full)?;
        match &mut self.0 {
            Some((own, all)) => {
                own.merge(more.0);
                all.merge(more.1);
            }
            None => self.0 = Some(more),
        }
        Ok(())
    }

    /// Keeps as much of the charge as a response takes, until that is sent.
    pub fn into_response(mut self, mut text: String) -> Bytes {
        text.shrink_to_fit();
        self.shrink_to(text.len());
        Bytes::from_owner(ChargedText { text, _charge: self })
    }

    fn shrink_to(&mut self, bytes: usize) {
        if let Some((own, all)) = &mut self.0 {
            let surplus = own.num_permits().saturating_sub(bytes);
            drop((own.split(surplus), all.split(surplus)));
        }
    }
}

struct ChargedText {
    text: String,
    _charge: Charge,
}

impl AsRef<[u8]> for ChargedText {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use raftsman_client::ClientOptions;

    use super::*;

    #[tokio::test]
    async fn a_user_who_has_used_up_its_memory_waits_alone() {
        let users = Users::default();
        let unused = || Ok(Client::unconnected("127.0.0.1:0", ClientOptions::default())?);
        let user = |name: &str| users.get(name.to_owned(), unused).unwrap();
        let has_space = |name| Charge::default().add(&user(name), 100).now_or_never().is_some();
        let mut held = Charge::default();
        held.add(&user("alice"), USER_BYTES).await.unwrap();
        assert_eq!(held.add(&user("alice"), 1).await.unwrap_err().code, 413);
        assert_eq!((has_space("alice"), has_space("bob")), (false, true));
        held.shrink_to(1);
        assert!(has_space("alice"));
    }
}
