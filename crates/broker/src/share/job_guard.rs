//! Keeps `retention.ms` from removing unfinished jobs and unhandled dead letters.
//!
//! When records of a partition have expired, its replica asks the guard. The guard then reads the queues' positions
//! from their share coordinators, and repeats the retention check. While a position is unknown, all records stay.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use raftsman_conditions::Subject;
use raftsman_coordinator::runtime::Machine;
use raftsman_coordinator::share_state::{Action, Key, NOT_BEGUN, Request, ShareState};
use raftsman_env::runtime::boxed;
use raftsman_env::sync::Mutex;
use raftsman_env::task::spawn_blocking;
use raftsman_env::time::{Instant, sleep};
use raftsman_metadata::{MetadataImage, StaticSettings};
use raftsman_replica_manager::JobGuard;
use raftsman_types::{BrokerId, ErrorCode, Offset, TopicIdPartition};
use tokio::sync::Semaphore;

use super::offsets::common_end;
use super::readers::{QueueIndex, Reader};
use super::{Inner, LOAD_TIMEOUT, ShareService, progress};
use crate::conditions::operations::LOOK_UP_JOBS;

/// How long the result of a lookup applies. It is short, because an offset reset can move a position back.
const RESULT_LIFETIME: Duration = Duration::from_secs(2);
const MAX_CONCURRENT_LOOKUPS: usize = 32;

pub(super) struct Lookups {
    by_partition: Mutex<HashMap<TopicIdPartition, Lookup>>,
    turns: Semaphore,
}

#[derive(Clone, Copy)]
enum Lookup {
    Running,
    Done { first_needed: Offset, at: Instant },
}

impl Lookup {
    fn is_current(self, now: Instant) -> bool {
        match self {
            Lookup::Running => true,
            Lookup::Done { at, .. } => now.duration_since(at) < RESULT_LIFETIME,
        }
    }
}

impl Lookups {
    pub fn new() -> Lookups {
        Lookups { by_partition: Mutex::default(), turns: Semaphore::new(MAX_CONCURRENT_LOOKUPS) }
    }

    pub fn expire(&self, now: Instant) {
        self.by_partition.lock().retain(|_, lookup| lookup.is_current(now));
    }
}

struct Guard {
    service: Weak<Inner>,
    own_id: BrokerId,
    file: StaticSettings,
    /// The index, with the metadata version that it describes.
    queues: Mutex<(u64, QueueIndex)>,
}

impl Guard {
    fn readers(&self, image: &MetadataImage, at: TopicIdPartition) -> Option<Vec<Reader>> {
        let topic = image.topic(at.topic_id).filter(|it| !image.expires_jobs(&it.name, self.own_id, &self.file))?;
        let mut queues = self.queues.lock();
        if queues.0 != image.version {
            *queues = (image.version, QueueIndex::of(image));
        }
        queues.1.readers(image, topic)
    }
}

impl JobGuard for Guard {
    fn first_needed(&self, image: &MetadataImage, at: TopicIdPartition) -> Offset {
        let Some(readers) = self.readers(image, at) else { return Offset::MAX };
        let Some(service) = self.service.upgrade().map(ShareService) else { return 0 };
        let mut lookups = service.0.lookups.by_partition.lock();
        match lookups.get(&at).filter(|lookup| lookup.is_current(Instant::now())) {
            Some(Lookup::Done { first_needed, .. }) => return *first_needed,
            Some(Lookup::Running) => {}
            None => {
                lookups.insert(at, Lookup::Running);
                service.0.shared.tokio.spawn(boxed(service.clone().look_up_and_apply(at, readers)));
            }
        }
        0
    }
}

impl ShareService {
    /// Makes the replicas ask this service before `retention.ms` removes records.
    pub(crate) fn guard_jobs(&self, own_id: BrokerId, file: StaticSettings) {
        let guard = Guard { service: Arc::downgrade(&self.0), own_id, file, queues: Mutex::default() };
        self.0.shared.replicas.set_job_guard(Arc::new(guard));
    }

    async fn look_up_and_apply(self, at: TopicIdPartition, readers: Vec<Reader>) {
        let image = self.0.shared.image();
        let is_delayed = image.topic(at.topic_id).is_some_and(|topic| image.delivery_delay_ms(topic).is_some());
        if is_delayed {
            // Any share group reads such a topic as a queue, and a new leader learns of these groups from reports.
            sleep(2 * progress::INTERVAL).await;
        }
        let _turn = self.0.lookups.turns.acquire().await;
        let first_needed = self.look_up(at, readers, is_delayed).await.unwrap_or_else(|error| {
            self.0.shared.conditions.failed(&LOOK_UP_JOBS, Subject::Name(at.to_string()), &error);
            0
        });
        let inner = Arc::clone(&self.0);
        let apply = move || {
            inner.lookups.by_partition.lock().insert(at, Lookup::Done { first_needed, at: Instant::now() });
            if first_needed > 0 {
                inner.shared.replicas.apply_retention(at);
            }
        };
        if let Err(error) = spawn_blocking(apply).await {
            tracing::debug!(partition = %at, %error, "retention is not applied, because the broker is stopping");
        }
    }

    /// Returns the first offset that one of the `readers`, or another queue with a measured backlog, has not finished.
    async fn look_up(
        &self,
        at: TopicIdPartition,
        mut readers: Vec<Reader>,
        is_delayed: bool,
    ) -> Result<Offset, ErrorCode> {
        let image = self.0.shared.image();
        let topic = image.topic(at.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        let Some(states) = image.topic_by_name(ShareState::TOPIC) else {
            return Ok(if readers.iter().any(|reader| reader.is_owner) { 0 } else { Offset::MAX });
        };
        if is_delayed {
            self.0.shared.leader_epoch(at).ok_or(ErrorCode::NotLeaderOrFollower)?;
            if states.partitions.values().any(|partition| partition.leader.is_none()) {
                return Err(ErrorCode::CoordinatorNotAvailable);
            }
        }
        let measured = Vec::from_iter(self.0.backlogs.lock().keys().filter(|(_, of)| *of == at).cloned());
        for (group, _) in measured {
            if image.has_jobs(&group, topic) && readers.iter().all(|reader| reader.group != group) {
                readers.push(Reader { group, is_owner: false });
            }
        }
        let mut first = Offset::MAX;
        for reader in readers {
            first = first.min(self.first_unfinished(&image, at, reader).await?);
            if first == 0 {
                break;
            }
        }
        Ok(first)
    }

    async fn first_unfinished(
        &self,
        image: &MetadataImage,
        at: TopicIdPartition,
        Reader { group, is_owner }: Reader,
    ) -> Result<Offset, ErrorCode> {
        let shared = &self.0.shared;
        let key = Key { group, topic: at.topic_id.0, partition: at.partition };
        let stored = shared.states.ask(&Request { key, action: Action::Summarize }, LOAD_TIMEOUT).await?;
        let Some(stored) = stored.filter(|stored| stored.start != NOT_BEGUN) else {
            return Ok(if is_owner { 0 } else { Offset::MAX });
        };
        // New records may have reused finished offsets that the log has lost.
        let epoch = image.partition(at).ok_or(ErrorCode::UnknownTopicOrPartition)?.leader_epoch;
        let end = common_end(shared, at, epoch, &stored.history, LOAD_TIMEOUT).await;
        Ok(end.map_err(|error| error.error_code())?.map_or(stored.start, |end| end.min(stored.start)))
    }
}
