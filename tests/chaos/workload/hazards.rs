//! Kills, pauses and adds members of a group while the cluster has a fault.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// How many members a group with hazards has.
pub const MEMBERS: usize = 20;
/// How many members are killed, paused and added with each fault.
const AT_A_TIME: usize = 3;
/// The session timeout. It is the lowest for classic groups.
pub const SESSION: Duration = Duration::from_secs(6);
/// Longer than the session, so that the group goes on without the member.
const PAUSE: Duration = Duration::from_secs(7);
/// The longest time between two hazards.
const APART_MS: u64 = 1_000;

/// Settings that let the members of a kind of group have short sessions.
pub fn sessions_of(kind: &str) -> Vec<(String, String)> {
    let names = ["min.session.timeout.ms", "session.timeout.ms"];
    names.map(|name| (format!("group.{kind}.{name}"), SESSION.as_millis().to_string())).into()
}

/// A pause that a member takes at its next opportunity. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Pause(Arc<Mutex<Duration>>);

impl Pause {
    fn set(&self, pause: Duration) {
        *lock(&self.0) = pause;
    }

    /// Sleeps for the requested pause, if any. The member sends no heartbeats meanwhile.
    pub async fn take(&self) {
        let pause = std::mem::take(&mut *lock(&self.0));
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
    }
}

/// A member's task. Without a fault it ends when the workload does.
pub type MemberTask = JoinHandle<Result<(), String>>;
type StartMember = dyn Fn(Pause) -> MemberTask + Send + Sync;

/// The members of a group.
pub struct RunningMembers {
    runtime: Handle,
    start: Arc<StartMember>,
    running: Arc<Mutex<Vec<(MemberTask, Pause)>>>,
    random: Mutex<StdRng>,
    hazards: Mutex<Vec<JoinHandle<()>>>,
}

impl RunningMembers {
    /// Starts members with `start`. The seed is for the choices of
    /// [`start_hazards`](RunningMembers::start_hazards).
    pub fn start(
        runtime: &Handle,
        count: usize,
        seed: u64,
        start: impl Fn(Pause) -> MemberTask + Send + Sync + 'static,
    ) -> RunningMembers {
        let members = RunningMembers {
            runtime: runtime.clone(),
            start: Arc::new(start),
            running: Arc::default(),
            random: Mutex::new(StdRng::seed_from_u64(seed)),
            hazards: Mutex::default(),
        };
        (0..count).for_each(|_| add(&members.running, &*members.start));
        members
    }

    /// Begins to kill, pause and add members. A killed member does not leave the group.
    pub fn start_hazards(&self) {
        for _ in 0..AT_A_TIME {
            let (running, start) = (Arc::clone(&self.running), Arc::clone(&self.start));
            let mut random = StdRng::seed_from_u64(lock(&self.random).random());
            lock(&self.hazards).push(self.runtime.spawn(async move {
                apart(&mut random).await;
                {
                    let mut running = lock(&running);
                    let victim = random.random_range(0..running.len());
                    running.swap_remove(victim).0.abort();
                }
                apart(&mut random).await;
                {
                    let running = lock(&running);
                    running[random.random_range(0..running.len())].1.set(PAUSE);
                }
                apart(&mut random).await;
                add(&running, &*start);
            }));
        }
    }

    /// Waits for the end of the hazards. Returns the members that are left.
    ///
    /// # Errors
    /// A hazard failed.
    pub fn finish(self) -> Result<Vec<MemberTask>, String> {
        for hazard in std::mem::take(&mut *lock(&self.hazards)) {
            self.runtime.block_on(hazard).map_err(|error| error.to_string())?;
        }
        Ok(std::mem::take(&mut *lock(&self.running)).into_iter().map(|(member, _)| member).collect())
    }
}

fn add(running: &Mutex<Vec<(MemberTask, Pause)>>, start: &StartMember) {
    let pause = Pause::default();
    lock(running).push((start(pause.clone()), pause));
}

async fn apart(random: &mut StdRng) {
    tokio::time::sleep(Duration::from_millis(random.random_range(0..APART_MS))).await;
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
