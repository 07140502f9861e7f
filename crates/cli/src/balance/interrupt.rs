use std::time::Duration;

use raftsman_net::runtime::boxed;
use raftsman_tools::failure::Failure;
use raftsman_tools::output::complain;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

/// The exit code of a program that Ctrl-C ended.
pub const INTERRUPTED: u8 = 130;

/// Whether the user wants to stop. The first signal asks for an orderly end, the second ends the
/// process at once.
pub struct Interrupt {
    asked: watch::Receiver<bool>,
}

impl Interrupt {
    /// Listens from now on.
    ///
    /// # Errors
    /// The system refuses.
    pub fn watch() -> Result<Interrupt, Failure> {
        let listen = |kind| signal(kind).map_err(Failure::system("cannot listen for signals"));
        let mut signals = [listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?];
        let (sender, asked) = watch::channel(false);
        tokio::spawn(boxed(async move {
            next(&mut signals).await;
            complain!("\nStopping: cancelling ongoing moves. Press Ctrl-C again to leave them running.");
            sender.send_replace(true);
            next(&mut signals).await;
            complain!("Moves continue with their throttles: `raftsman balance --cancel` cancels them.");
            std::process::exit(i32::from(INTERRUPTED));
        }));
        Ok(Interrupt { asked })
    }

    pub fn is_asked(&self) -> bool {
        *self.asked.borrow()
    }

    /// Waits this long, or until the user wants to stop.
    pub async fn pause(&mut self, time: Duration) {
        // The sender is dropped only when the process ends.
        let _ = tokio::time::timeout(time, self.asked.wait_for(|asked| *asked)).await;
    }
}

async fn next([interrupted, terminated]: &mut [Signal; 2]) {
    tokio::select! {
        _ = interrupted.recv() => {}
        _ = terminated.recv() => {}
    }
}
