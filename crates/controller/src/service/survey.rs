//! Polls the controllers for their supported features and wall clocks, and passes the results to the driver.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::driver::Input;
use crate::raft::{Quorum, QuorumState};

const FEATURES_INTERVAL: Duration = Duration::from_secs(5);
const CLOCKS_INTERVAL: Duration = Duration::from_secs(2);

/// Queries the controllers' features and clocks while this controller is the leader. The queries run periodically, and
/// whenever the term or the number of members changes.
pub(crate) async fn survey_while_leading(
    quorum: Arc<Quorum>,
    states: watch::Receiver<QuorumState>,
    inputs: mpsc::Sender<Input>,
) {
    let features = || async { Input::Controllers(quorum.survey_controllers().await) };
    let clocks = || async { Input::Clocks(quorum.read_clocks().await) };
    tokio::join!(
        repeat(states.clone(), &inputs, FEATURES_INTERVAL, features),
        repeat(states, &inputs, CLOCKS_INTERVAL, clocks)
    );
}

async fn repeat<F: Future<Output = Input>>(
    mut states: watch::Receiver<QuorumState>,
    inputs: &mpsc::Sender<Input>,
    interval: Duration,
    survey: impl Fn() -> F,
) {
    let key = |state: &QuorumState| (state.leads_in_term, state.members.len());
    while states.wait_for(|state| state.leads_in_term.is_some()).await.is_ok() {
        let surveyed = key(&states.borrow());
        if inputs.send(survey().await).await.is_err() {
            return;
        }
        // Ignore the result: both a change of the quorum and the end of the interval make the next query due.
        let _ = timeout(interval, states.wait_for(|state| key(state) != surveyed)).await;
    }
}
