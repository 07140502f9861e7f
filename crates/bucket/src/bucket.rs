use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt};
use raftsman_tiering::{Bucket, BucketError, BucketFuture};
use tokio::runtime::{Handle, Runtime};

use crate::clouds::{self, shown};
use crate::config::Location;
use crate::{BucketConfig, InvalidBucket, Lookup};

/// The time for a request without its bytes.
const DEADLINE: Duration = Duration::from_secs(20);

/// A transfer that is slower than this is given up.
const SLOWEST_BYTES_PER_SECOND: u64 = 512 << 10;

/// The size that is assumed for an object that is read whole.
const LARGE_OBJECT_BYTES: u64 = 32 << 20;

/// The time for a whole listing or deletion, which takes a request for each thousand objects.
const MANY_OBJECTS_DEADLINE: Duration = Duration::from_secs(120);

const THREADS: usize = 2;

/// The most threads that wait for a folder's disk or for a name server.
const BLOCKING_THREADS: usize = 32;

/// A bucket in an object store or in a folder.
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
    Cloud(Arc<dyn ObjectStore>),
    Folder(PathBuf),
}

impl Store {
    /// A folder is never created, and is looked for at each request: if a shared disk is not
    /// mounted, its objects must not count as missing, nor new ones go to the local disk.
    async fn open(self) -> Result<Arc<dyn ObjectStore>, Error> {
        let folder = match self {
            Store::Cloud(store) => return Ok(store),
            Store::Folder(folder) => folder,
        };
        let opened = tokio::task::spawn_blocking(move || LocalFileSystem::new_with_prefix(folder)).await?;
        let missing = |error| Error::Generic { store: "folder", source: format!("create or mount it: {error}").into() };
        Ok(Arc::new(opened.map_err(missing)?.with_fsync(true).with_automatic_cleanup(true)))
    }
}

impl ObjectBucket {
    /// Makes no request, so it also succeeds if the store is down. `variables` are those of the
    /// process, and are read only if `remote.storage.credentials` says so.
    ///
    /// # Errors
    /// Credentials or certificates are missing or malformed.
    pub fn open(config: &BucketConfig, variables: Lookup<'_>) -> Result<ObjectBucket, InvalidBucket> {
        let (store, secrets) = match &config.location {
            Location::Folder(folder) => (Store::Folder(folder.clone()), Vec::new()),
            Location::Cloud { cloud, name, prefix } => {
                let (store, secrets) = clouds::store(config, variables, (*cloud, name, prefix))?;
                (Store::Cloud(store), secrets)
            }
        };
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(THREADS)
            .max_blocking_threads(BLOCKING_THREADS)
            .thread_name("bucket")
            .enable_all()
            .build()
            .map_err(|error| InvalidBucket(format!("the operating system refuses the bucket's threads: {error}")))?;
        Ok(ObjectBucket {
            url: config.url.clone(),
            store,
            secrets,
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        })
    }

    pub fn url(&self) -> &str {
        &self.url
    }

    /// The names of the topmost folders, without a listing of what is in them.
    ///
    /// # Errors
    /// The request failed.
    pub async fn folders(&self) -> Result<Vec<String>, BucketError> {
        let list = |store: Arc<dyn ObjectStore>| async move { store.list_with_delimiter(None).await };
        let listed = self.run(("listing", ""), MANY_OBJECTS_DEADLINE, list).await?;
        Ok(listed.common_prefixes.into_iter().map(String::from).collect())
    }

    async fn run<T: Send + 'static, F: Future<Output = Result<T, Error>> + Send + 'static>(
        &self,
        (verb, key): (&str, &str),
        deadline: Duration,
        request: impl FnOnce(Arc<dyn ObjectStore>) -> F + Send + 'static,
    ) -> Result<T, BucketError> {
        let store = self.store.clone();
        let request = async move { request(store.open().await?).await };
        let (task, outcome) = async move { tokio::time::timeout(deadline, request).await }.remote_handle();
        self.handle.spawn(task);
        let reason = match outcome.await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(error)) => shown(&error, &self.secrets),
            Err(_) => format!("no answer within {} s", deadline.as_secs()),
        };
        Err(BucketError::Failed(format!("{verb} {}/{key} failed: {reason}", self.url)))
    }
}

fn deadline_for(bytes: u64) -> Duration {
    DEADLINE + Duration::from_secs(bytes / SLOWEST_BYTES_PER_SECOND)
}

/// Stores answer for a bucket that does not exist with the same status as for an object.
fn is_missing_object(error: &Error) -> bool {
    let is_of_bucket = |text: String| text.contains("NoSuchBucket") || text.contains("ContainerNotFound");
    matches!(error, Error::NotFound { .. }) && !is_of_bucket(error.to_string())
}

impl Bucket for ObjectBucket {
    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>) -> BucketFuture<'a, ()> {
        let (path, bytes) = (Path::parse(key), parts.iter().map(|part| part.len() as u64).sum());
        let put =
            |store: Arc<dyn ObjectStore>| async move { store.put(&path?, parts.into_iter().collect()).await.map(drop) };
        Box::pin(self.run(("writing", key), deadline_for(bytes), put))
    }

    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> BucketFuture<'a, Bytes> {
        let (path, wanted) = (Path::parse(key), range.as_ref().map(|range| range.end.saturating_sub(range.start)));
        let get = |store: Arc<dyn ObjectStore>| async move {
            let path = path?;
            let read = match range {
                Some(range) if range.is_empty() => store.head(&path).await.map(|_| Bytes::new()),
                Some(range) => store.get_range(&path, range).await,
                None => async { store.get(&path).await?.bytes().await }.await,
            };
            match read {
                Err(error) if is_missing_object(&error) => Ok(None),
                read => read.map(Some),
            }
        };
        Box::pin(async move {
            match self.run(("reading", key), deadline_for(wanted.unwrap_or(LARGE_OBJECT_BYTES)), get).await? {
                None => Err(BucketError::NotFound(key.to_owned())),
                Some(bytes) if wanted.is_some_and(|wanted| wanted != bytes.len() as u64) => {
                    Err(BucketError::Damaged { key: key.to_owned(), reason: "it is cut off".to_owned() })
                }
                Some(bytes) => Ok(bytes),
            }
        })
    }

    fn delete(&self, keys: Vec<String>) -> BucketFuture<'_, ()> {
        Box::pin(async move {
            let Some(first) = keys.first().cloned() else { return Ok(()) };
            let delete = |store: Arc<dyn ObjectStore>| async move {
                let paths = stream::iter(keys).map(|key| Ok(Path::parse(key)?));
                let mut outcomes = store.delete_stream(paths.boxed());
                while let Some(outcome) = outcomes.next().await {
                    if let Some(error) = outcome.err().filter(|error| !is_missing_object(error)) {
                        return Err(error);
                    }
                }
                Ok(())
            };
            self.run(("deleting", &first), MANY_OBJECTS_DEADLINE, delete).await
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> BucketFuture<'a, Vec<String>> {
        let path = Path::parse(folder);
        let list = |store: Arc<dyn ObjectStore>| async move {
            let objects = store.list(Some(&path?));
            objects.map_ok(|object| String::from(object.location)).try_collect::<Vec<_>>().await
        };
        Box::pin(self.run(("listing", folder), MANY_OBJECTS_DEADLINE, list))
    }
}

impl fmt::Debug for ObjectBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ObjectBucket").field(&self.url).finish()
    }
}

impl Drop for ObjectBucket {
    /// Waits for nothing, because a folder's disk may hang and the caller may be a runtime's task.
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
