use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use raftsman_env::time::sleep;
use raftsman_sim_env::uptime;

/// When each activity of the applications, such as writing to one partition, has last succeeded.
#[derive(Debug, Clone, Default)]
pub struct Progress(Rc<RefCell<BTreeMap<String, Duration>>>);

impl Progress {
    /// Call it also when the activity begins.
    pub fn record(&self, activity: &str) {
        self.0.borrow_mut().insert(activity.to_owned(), uptime());
    }

    /// Checks for the next `duration` that no activity stands still for longer than `limit`. Returns the longest stall.
    pub async fn expect_for(&self, duration: Duration, limit: Duration) -> Duration {
        let (started, mut longest) = (uptime(), Duration::ZERO);
        while uptime() < started + duration {
            sleep(Duration::from_millis(50)).await;
            let stall = uptime() - self.oldest().1.max(started);
            assert!(stall <= limit, "{} has stood still for {stall:?}", self.oldest().0);
            longest = longest.max(stall);
        }
        longest
    }

    /// Waits until every activity has succeeded again.
    pub async fn expect_within(&self, limit: Duration) {
        let started = uptime();
        while self.oldest().1 <= started {
            assert!(uptime() - started <= limit, "{} has not continued within {limit:?}", self.oldest().0);
            sleep(Duration::from_millis(50)).await;
        }
    }

    fn oldest(&self) -> (String, Duration) {
        let all = self.0.borrow();
        let (activity, at) = all.iter().min_by_key(|(_, at)| **at).expect("an application is running");
        (activity.clone(), *at)
    }
}
