use std::collections::HashMap;

use parking_lot::Mutex;

use super::ShareService;
use super::sessions::Member;

/// The share sessions of one client connection. The sessions end when the connection closes.
#[derive(Default)]
pub struct ShareConnection {
    sessions: Mutex<HashMap<Member, (ShareService, u64)>>,
}

impl ShareConnection {
    pub(super) fn remember(&self, service: &ShareService, member: Member, id: u64) {
        let mut sessions = self.sessions.lock();
        if sessions.insert(member, (service.clone(), id)).is_none() {
            sessions.retain(|member, (service, id)| service.0.sessions.is_open(member, *id));
        }
    }
}

impl Drop for ShareConnection {
    fn drop(&mut self) {
        for (member, (service, id)) in self.sessions.get_mut().drain() {
            service.abort(&member, id);
        }
    }
}
