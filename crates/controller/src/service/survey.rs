//! Polls the controllers for their features, limits and wall clocks, and passes the results to the driver. Also
//! asks them for brokers that do not reach the active controller.

use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_net::overload::{extend, slowdown};
use raftsman_net::tick::sleep_until_tick;
use tokio::sync::{mpsc, watch};

use super::driver::Input;
use crate::heartbeat::misses_brokers;
use crate::raft::{Quorum, QuorumState};

const FEATURES_INTERVAL: Duration = Duration::from_secs(5);
const CLOCKS_INTERVAL: Duration = Duration::from_secs(2);
const STRANDED_INTERVAL: Duration = Duration::from_millis(500);
/// A broker that is merely searching finds the active controller within this many polls.
const STRANDED_POLLS: u32 = 4;
/// The first and the longest pause between such transfers, which repeat while no voter is reached by all brokers.
const STRANDED_BACKOFF: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(600));

/// Queries the controllers' features, limits and clocks while this controller leads. The queries run periodically, and
/// whenever the term or the number of members changes.
pub(crate) async fn survey_while_leading(
    quorum: Arc<Quorum>,
    states: watch::Receiver<QuorumState>,
    inputs: mpsc::Sender<Input>,
) {
    let features = || async { Input::Controllers(quorum.members.survey_controllers().await) };
    let limits = || async { Input::Limits(quorum.members.survey_limits().await) };
    let clocks = || async { Input::Clocks(quorum.node.read_clocks().await) };
    tokio::join!(
        hand_over_for_stranded_brokers(&quorum, states.clone()),
        repeat(states.clone(), &inputs, FEATURES_INTERVAL, features),
        repeat(states.clone(), &inputs, FEATURES_INTERVAL, limits),
        repeat(states, &inputs, CLOCKS_INTERVAL, clocks)
    );
}

/// Transfers the leadership while this controller misses brokers, and one of them keeps asking a standby for it. This
/// covers brokers that are fenced or have never registered, whose sessions cannot expire. It also covers a new active
/// controller that no broker reaches, which would otherwise take them all for late.
async fn hand_over_for_stranded_brokers(quorum: &Quorum, mut states: watch::Receiver<QuorumState>) {
    let (mut polls, mut term, mut was_reached) = (0, None, false);
    let (mut allowed_at, mut backoff) = (Instant::now(), STRANDED_BACKOFF.0);
    while states.wait_for(|state| state.leads_in_term.is_some() && state.members.len() > 1).await.is_ok() {
        let is_same_term = std::mem::replace(&mut term, states.borrow().leads_in_term) == term;
        was_reached = (was_reached && is_same_term) || quorum.node.has_session_request();
        let is_stranded = is_same_term
            && (!was_reached || misses_brokers(&quorum.node.feed().image(), quorum.node.node_id()))
            && quorum.node.has_stranded_brokers(!was_reached).await;
        polls = if is_stranded { polls + 1 } else { 0 };
        if polls >= STRANDED_POLLS * slowdown() && Instant::now() >= allowed_at {
            quorum.election.transfer_leadership();
            if allowed_at.elapsed() > STRANDED_BACKOFF.1 {
                backoff = STRANDED_BACKOFF.0;
            }
            (allowed_at, backoff) = (Instant::now() + backoff, (2 * backoff).min(STRANDED_BACKOFF.1));
        }
        sleep_until_tick(extend(STRANDED_INTERVAL)).await;
    }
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
        tokio::select! {
            _ = states.wait_for(|state| key(state) != surveyed) => {}
            () = sleep_until_tick(interval) => {}
        }
    }
}
