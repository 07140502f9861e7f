//! Tells the actor which features the controllers support, so that it registers them.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::driver::Input;
use crate::raft::{Quorum, QuorumState};

const INTERVAL: Duration = Duration::from_secs(5);

/// Surveys the controllers while this one leads: regularly, and when the term or the number of
/// members changes.
pub(crate) async fn survey_while_leading(
    quorum: Arc<Quorum>,
    mut states: watch::Receiver<QuorumState>,
    inputs: mpsc::Sender<Input>,
) {
    let key = |state: &QuorumState| (state.leads_in_term, state.members.len());
    while states.wait_for(|state| state.leads_in_term.is_some()).await.is_ok() {
        let surveyed = key(&states.borrow());
        if inputs.send(Input::Controllers(quorum.survey_controllers().await)).await.is_err() {
            return;
        }
        // A change and the timeout both start the next survey.
        let _ = timeout(INTERVAL, states.wait_for(|state| key(state) != surveyed)).await;
    }
}
