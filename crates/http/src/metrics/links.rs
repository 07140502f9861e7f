//! Cluster link metrics, for the mirror partitions that this broker leads.

use std::collections::BTreeMap;

use raftsman_client::link_status::{DescribedLink, Summary, is_checked, known};

use super::page::{Label, Page};
use super::table::{
    LINK_BYTES, LINK_FAILED, LINK_LAG, LINK_PARTITIONS, LINK_PROBLEMS, LINK_RESPONSE_AGE, LINK_SYNC_AGE,
};

pub(super) fn write(page: &mut Page, links: &[DescribedLink]) {
    let mut mirrors = Vec::new();
    for (link, topic) in links.iter().flat_map(|link| link.topics.iter().map(move |topic| (link, topic))) {
        let summary = Summary::of_topic(link, topic);
        let (link, name) = (Label::Text(&link.name), Label::Text(&topic.name));
        let mut states: BTreeMap<&str, u64> = BTreeMap::new();
        for partition in &topic.partitions {
            *states.entry(&partition.state).or_default() += 1;
        }
        for (state, count) in states {
            page.sample(&LINK_PARTITIONS, [link, name, state.into()], count);
        }
        mirrors.push(([link, name], summary));
    }
    // NaN also makes a sum over brokers or topics unknown, whereas a missing sample would lower the sum.
    let mut add = |metric, value: fn(&Summary) -> Option<f64>| {
        for (labels, summary) in mirrors.iter().filter(|(_, summary)| summary.read_only > 0) {
            page.sample(metric, *labels, value(summary).unwrap_or(f64::NAN));
        }
    };
    add(&LINK_FAILED, |summary| Some(summary.failed as f64));
    add(&LINK_LAG, |summary| summary.lag.map(|lag| lag as f64));
    add(&LINK_RESPONSE_AGE, |summary| summary.last_response_age_ms.map(seconds));
    for link in links {
        if let Some(age_ms) = known(link.last_sync_age_ms) {
            page.sample(&LINK_SYNC_AGE, [Label::Text(&link.name)], seconds(age_ms));
        }
    }
    for link in links.iter().filter(|link| link.coordinator >= 0) {
        let problems = link.notes.iter().filter(|note| note.is_problem).count().max(link.sync_error.is_some().into());
        page.sample(
            &LINK_PROBLEMS,
            [Label::Text(&link.name)],
            if is_checked(link) { problems as f64 } else { f64::NAN },
        );
    }
    for link in links {
        page.sample(&LINK_BYTES, [Label::Text(&link.name)], link.copied_bytes);
    }
}

fn seconds(ms: i64) -> f64 {
    ms as f64 / 1e3
}
