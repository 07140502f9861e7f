//! openraft's runtime: `raftsman_env`, with the clock of `pace`.

use std::io::ErrorKind;
use std::pin::Pin;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, Either, Map, Select, select};
use openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use openraft::{AsyncRuntime, Instant, OptionalSend, OptionalSync};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioRuntime};
use raftsman_env::random::{Random, rng};
use raftsman_env::task::{JoinError, JoinHandle, spawn};
use raftsman_net::overload;
use tokio::sync::watch;

use super::pace::{PacedInstant, real};

/// The shortest pause before a timer reads the clock again, which matters while the clock is paused.
const MIN_SLEEP: Duration = Duration::from_millis(5);

type Sleep = BoxFuture<'static, ()>;
type Race<F> = Select<Pin<Box<F>>, Sleep>;

#[derive(Debug)]
pub(crate) struct PacedRuntime(TokioRuntime);

impl AsyncRuntime for PacedRuntime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = JoinHandle<T>;
    type Sleep = Sleep;
    type Instant = PacedInstant;
    type TimeoutError = ErrorKind;
    type Timeout<R, F: Future<Output = R> + OptionalSend> =
        Map<Race<F>, fn(<Race<F> as Future>::Output) -> Result<R, ErrorKind>>;
    type ThreadLocalRng = Random;
    type Mpsc = TokioMpsc;
    type Watch = PlainWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn new(threads: usize) -> PacedRuntime {
        PacedRuntime(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        // Boxed, so that tokio's task code is compiled once for each output type.
        spawn(future.boxed())
    }

    fn sleep(duration: Duration) -> Sleep {
        Self::sleep_until(PacedInstant::now() + duration)
    }

    /// Reads the clock repeatedly, because its pace can change meanwhile.
    fn sleep_until(deadline: PacedInstant) -> Sleep {
        Box::pin(async move {
            while PacedInstant::now() < deadline {
                let remaining = deadline - PacedInstant::now();
                overload::sleep(real(remaining).min(2 * remaining).max(MIN_SLEEP)).await;
            }
        })
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        Self::timeout_at(PacedInstant::now() + duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: PacedInstant, future: F) -> Self::Timeout<R, F> {
        select(Box::pin(future), Self::sleep_until(deadline)).map(|first| match first {
            Either::Left((output, _)) => Ok(output),
            Either::Right(_) => Err(ErrorKind::TimedOut),
        })
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        join_error.is_panic()
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        rng()
    }
}

/// tokio's watch channel without a wrapper, so that Raft's metrics are read like the controller's other channels.
pub(crate) struct PlainWatch;

impl Watch for PlainWatch {
    type Sender<T: OptionalSend + OptionalSync> = watch::Sender<T>;
    type Receiver<T: OptionalSend + OptionalSync> = watch::Receiver<T>;
    type Ref<'a, T: OptionalSend + 'a> = watch::Ref<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (watch::Sender<T>, watch::Receiver<T>) {
        watch::channel(value)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<PlainWatch, T> for watch::Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        watch::Sender::send(self, value).map_err(|unsent| SendError(unsent.0))
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        watch::Sender::send_if_modified(self, modify)
    }

    fn borrow_watched(&self) -> watch::Ref<'_, T> {
        self.borrow()
    }

    fn subscribe(&self) -> watch::Receiver<T> {
        watch::Sender::subscribe(self)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<PlainWatch, T> for watch::Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        watch::Receiver::changed(self).await.or(Err(RecvError(())))
    }

    fn borrow_watched(&self) -> watch::Ref<'_, T> {
        self.borrow()
    }

    fn borrow_and_update(&mut self) -> watch::Ref<'_, T> {
        watch::Receiver::borrow_and_update(self)
    }
}
