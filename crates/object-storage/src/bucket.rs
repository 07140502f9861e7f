use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutPayload};
use raftsman_env::runtime::multi_thread;
use raftsman_env::runtime::{Handle, Runtime};
use raftsman_env::thread::available_parallelism;
use raftsman_tiering::{Bucket, BucketError, BucketFuture};
use reqwest::StatusCode;

use crate::clouds::{self, CloudStore, shown};
use crate::config::Location;
use crate::directory::{LocalDirectory, MountCheck};
use crate::transport::{is_busy, is_cut_off};
use crate::{BucketConfig, InvalidBucket, Lookup};

/// Ends a request to a cloud that makes progress forever. `transport` ends those that stall.
const CLOUD_DEADLINE: Duration = Duration::from_secs(4 * 3600);

/// The time for a request to a directory, without its bytes.
const DEADLINE: Duration = Duration::from_secs(20);

/// A transfer to or from a directory that is slower than this is given up.
const SLOWEST_BYTES_PER_SECOND: u64 = 32 << 10;

/// The size that is assumed for an object that is read whole.
const LARGE_OBJECT_BYTES: u64 = 32 << 20;

/// The time for a whole listing or deletion in a directory.
const MANY_OBJECTS_DEADLINE: Duration = Duration::from_secs(120);

/// A quarter of the cores, but at least two and at most this many, run TLS and signing.
const MAX_THREADS: usize = 16;

/// The most threads that wait for a directory's disk or for a name server.
const BLOCKING_THREADS: usize = 32;

/// A bucket in an object store or in a directory.
///
/// Requests run on threads of its own, so hashing and TLS never delay the caller's. Their futures
/// can be awaited on any runtime, and dropping one ends its request.
pub struct ObjectBucket {
    url: String,
    store: Store,
    secrets: Vec<String>,
    handle: Handle,
    /// `None` only while it is dropped.
    runtime: Option<Runtime>,
}

#[derive(Clone)]
enum Store {
    Cloud(CloudStore),
    LocalDirectory(LocalDirectory),
}

impl ObjectBucket {
    /// Makes no request, so it also succeeds if the store is down. `variables` are those of the
    /// process, and are read only if `remote.storage.credentials` says so.
    ///
    /// # Errors
    /// Credentials or certificates are missing or malformed.
    pub fn open(config: &BucketConfig, variables: Lookup<'_>) -> Result<ObjectBucket, InvalidBucket> {
        let (store, secrets) = match &config.location {
            Location::LocalDirectory(directory) => {
                (Store::LocalDirectory(LocalDirectory::new(directory.clone())), Vec::new())
            }
            Location::Cloud { cloud, name, prefix } => {
                let (store, secrets) = clouds::store(config, variables, (*cloud, name, prefix))?;
                (Store::Cloud(store), secrets)
            }
        };
        let threads = (available_parallelism().unwrap_or(1) / 4).clamp(2, MAX_THREADS);
        let runtime = multi_thread("bucket", threads)
            .max_blocking_threads(BLOCKING_THREADS)
            .build()
            .map_err(|error| InvalidBucket(format!("cannot start the threads for object storage: {error}")))?;
        Ok(ObjectBucket {
            url: config.url.clone(),
            store,
            secrets,
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        })
    }

    /// Records in a local file which directory is the bucket, so that an empty mount point is not taken
    /// for it after a restart. Has no effect on other stores.
    #[must_use]
    pub fn with_state_file(mut self, path: PathBuf) -> ObjectBucket {
        if let Store::LocalDirectory(directory) = &mut self.store {
            directory.use_state_file(path);
        }
        self
    }

    /// Makes requests fail while `check` rejects the bucket's directory. Has no effect on other stores.
    #[must_use]
    pub fn with_mount_check(mut self, check: MountCheck) -> ObjectBucket {
        if let Store::LocalDirectory(directory) = &mut self.store {
            directory.use_mount_check(check);
        }
        self
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// The names of the topmost object prefixes, without a listing of what is under them.
    ///
    /// # Errors
    /// The request failed.
    pub async fn prefixes(&self) -> Result<Vec<String>, BucketError> {
        let list = |store: Arc<dyn ObjectStore>| async move { store.list_with_delimiter(None).await };
        let listed = self.run(("listing", ""), MANY_OBJECTS_DEADLINE, list).await?;
        Ok(listed.common_prefixes.into_iter().map(String::from).collect())
    }

    fn cloud(&self) -> Option<&CloudStore> {
        match &self.store {
            Store::Cloud(cloud) => Some(cloud),
            Store::LocalDirectory(_) => None,
        }
    }

    async fn run<T: Send + 'static, F: Future<Output = Result<T, Error>> + Send + 'static>(
        &self,
        (verb, key): (&str, &str),
        prefix_deadline: Duration,
        request: impl FnOnce(Arc<dyn ObjectStore>) -> F + Send + 'static,
    ) -> Result<T, BucketError> {
        let (store, path) = (self.store.clone(), key.to_owned());
        let deadline = if matches!(store, Store::LocalDirectory(_)) { prefix_deadline } else { CLOUD_DEADLINE };
        let request = async move {
            match store {
                Store::Cloud(cloud) => request(cloud.objects).await,
                Store::LocalDirectory(directory) => {
                    let outcome = request(Arc::new(directory.open(&path).await?)).await;
                    // The disk may have been unmounted during the request.
                    directory.open(&path).await.and(outcome)
                }
            }
        };
        let (task, outcome) = async move { tokio::time::timeout(deadline, request).await }.remote_handle();
        self.handle.spawn(task);
        let reason = match outcome.await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => shown(&error, &self.secrets),
            Err(_) => format!("no response within {} s", deadline.as_secs()),
        };
        Err(BucketError::Failed(format!("{verb} {}/{key} failed: {reason}", self.url)))
    }
}

fn deadline_for(bytes: u64) -> Duration {
    DEADLINE + Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND)
}

/// Returns no bytes for a range after the object's end. Stores reject such a range, and the truncated
/// object would look like an outage.
async fn get_range(store: &dyn ObjectStore, path: &Path, range: Range<u64>) -> Result<Bytes, Error> {
    let read = store.get_range(path, range.clone()).await;
    // The error has no type of its own. Its text only spares an outage the second request.
    let is_rejected = read.as_ref().is_err_and(|error| error.to_string().to_lowercase().contains("range"));
    if is_rejected && store.head(path).await.is_ok_and(|object| object.size <= range.start) {
        return Ok(Bytes::new());
    }
    read
}

/// The library has the status only in the text of its error.
fn status_of(error: &Error) -> Option<StatusCode> {
    shown(error, &[]).split_once("status code: ")?.1.get(..3)?.parse().ok()
}

/// Sends checksums once the store has demanded them. Each store does so with another error code.
async fn put_in_cloud(cloud: &CloudStore, path: &Path, payload: PutPayload) -> Result<(), Error> {
    let Some(with_checksums) = &cloud.with_checksums else { return cloud.objects.put(path, payload).await.map(drop) };
    if cloud.needs_checksums.load(Ordering::Relaxed) {
        return with_checksums.put(path, payload).await.map(drop);
    }
    match cloud.objects.put(path, payload.clone()).await {
        Err(error) if status_of(&error) == Some(StatusCode::BAD_REQUEST) || is_cut_off(&shown(&error, &[])) => {
            with_checksums.put(path, payload).await.map_err(|second| Error::Generic {
                store: "S3",
                source: format!("{second}; without a checksum: {error}").into(),
            })?;
            cloud.needs_checksums.store(true, Ordering::Relaxed);
            Ok(())
        }
        outcome => outcome.map(drop),
    }
}

async fn delete_all(store: &dyn ObjectStore, keys: Vec<String>) -> Result<(), Error> {
    let mut outcomes = store.delete_stream(stream::iter(keys).map(|key| Ok(Path::parse(key)?)).boxed());
    while let Some(outcome) = outcomes.next().await {
        match outcome {
            Ok(_) | Err(Error::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl Bucket for ObjectBucket {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        let (path, bytes) = (Path::parse(key), parts.iter().map(|part| part.len() as u64).sum());
        let cloud = self.cloud().cloned();
        let put = |store: Arc<dyn ObjectStore>| async move {
            let (path, payload) = (path?, PutPayload::from_iter(parts));
            match cloud {
                Some(cloud) => put_in_cloud(&cloud, &path, payload).await,
                None => store.put(&path, payload).await.map(drop),
            }
        };
        Box::pin(self.run(("writing", key), deadline_for(bytes), put))
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        let (path, wanted) = (Path::parse(key), range.as_ref().map(|range| range.end.saturating_sub(range.start)));
        let get = |store: Arc<dyn ObjectStore>| async move {
            let path = path?;
            let read = match range {
                Some(range) if range.is_empty() => match store.head(&path).await {
                    Ok(_) => Ok(Bytes::new()),
                    // A response to HEAD has no body with the store's error code.
                    Err(_) => store.get_range(&path, 0..1).await.map(|_| Bytes::new()),
                },
                Some(range) => get_range(&*store, &path, range).await,
                None => async { store.get(&path).await?.bytes().await }.await,
            };
            match read {
                Err(Error::NotFound { .. }) => Ok(None),
                read => read.map(Some),
            }
        };
        Box::pin(async move {
            match self.run(("reading", key), deadline_for(wanted.unwrap_or(LARGE_OBJECT_BYTES)), get).await? {
                None => Err(BucketError::NotFound(key.to_owned())),
                Some(bytes) if wanted.is_some_and(|wanted| wanted != bytes.len() as u64) => {
                    Err(BucketError::Corrupt { key: key.to_owned(), reason: "it is truncated".to_owned() })
                }
                Some(bytes) => Ok(bytes),
            }
        })
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(async move {
            let Some(first) = keys.first().cloned() else { return Ok(()) };
            let fallback = self.cloud().and_then(|cloud| cloud.without_bulk_delete.clone());
            let delete = |store: Arc<dyn ObjectStore>| async move {
                match (delete_all(&*store, keys.clone()).await, fallback) {
                    // Stores reject DeleteObjects with many different errors. A busy store must not get more requests.
                    (Err(error), Some(fallback)) if !status_of(&error).is_some_and(is_busy) => {
                        delete_all(&*fallback, keys).await
                    }
                    (outcome, _) => outcome,
                }
            };
            self.run(("deleting", &first), MANY_OBJECTS_DEADLINE, delete).await
        })
    }

    fn list<'a>(&'a self, directory: &'a str) -> BucketFuture<'a, Vec<String>> {
        let path = Path::parse(directory);
        let list = |store: Arc<dyn ObjectStore>| async move {
            let objects = store.list(Some(&path?));
            objects.map_ok(|object| String::from(object.location)).try_collect::<Vec<_>>().await
        };
        Box::pin(self.run(("listing", directory), MANY_OBJECTS_DEADLINE, list))
    }
}

impl fmt::Debug for ObjectBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ObjectBucket").field(&self.url).finish()
    }
}

impl Drop for ObjectBucket {
    /// Waits for nothing, because a directory's disk may hang and the caller may be a runtime's task.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
