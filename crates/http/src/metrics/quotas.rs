//! The clients that this broker has throttled.

use raftsman_broker::quotas::ClientQuotas;

use super::page::Page;
use super::table::{THROTTLED, THROTTLED_SECONDS};

pub(super) fn write(page: &mut Page, quotas: &ClientQuotas) {
    let all = quotas.throttled();
    let labelled = all.iter().map(|throttled| {
        let subject = &throttled.subject;
        let [user, client_id, address] =
            [&subject.user, &subject.client_id, &subject.address].map(|name| name.as_deref().unwrap_or_default());
        (Page::labels(&THROTTLED, [throttled.kind.key(), user, client_id, address].map(Into::into)), throttled)
    });
    let labelled: Vec<_> = labelled.collect();
    for (labels, throttled) in &labelled {
        page.sample_of(&THROTTLED, labels, throttled.count);
    }
    for (labels, throttled) in &labelled {
        page.sample_of(&THROTTLED_SECONDS, labels, throttled.time.as_secs_f64());
    }
}
