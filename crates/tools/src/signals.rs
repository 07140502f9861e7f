use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals that end a long-running command.
#[derive(Debug)]
pub struct EndSignals {
    all: [Signal; 3],
}

impl EndSignals {
    /// Ctrl-C, SIGTERM and a closed terminal, from now on.
    ///
    /// # Errors
    /// The kernel refuses.
    pub fn listen() -> std::io::Result<EndSignals> {
        let all = [signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?, signal(SignalKind::hangup())?];
        Ok(EndSignals { all })
    }

    /// Waits for one of them.
    pub async fn received(&mut self) {
        let [interrupt, terminate, hangup] = &mut self.all;
        tokio::select! {
            _ = interrupt.recv() => (),
            _ = terminate.recv() => (),
            _ = hangup.recv() => (),
        }
    }
}
