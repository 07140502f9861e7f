//! Splits the source's topics into requests that the controller accepts.

use raftsman_protocol::messages::alter_link::{LinkSync, SourceTopic};

/// One request creates at most this many partitions.
const PARTITIONS_PER_PAGE: usize = 10_000;
const TOPICS_PER_PAGE: usize = 2_000;
/// A quarter of the controller's limit for a request.
const BYTES_PER_PAGE: usize = 2 << 20;

/// Splits `sync` into one or more pages. Only the first page has the ACLs and quotas. Every page has the updates,
/// because an update can need its source topic, and updates are idempotent.
pub fn pages(mut sync: LinkSync) -> Vec<LinkSync> {
    let topics = std::mem::take(&mut sync.topics);
    let (acls, quotas) = (sync.acls.take(), std::mem::take(&mut sync.quotas));
    let (mut pages, mut page) = (Vec::new(), LinkSync { acls, quotas, ..sync.clone() });
    let (mut partitions, mut bytes) = (0, 0);
    for topic in topics {
        let (added, size) = (topic.partitions.max(0) as usize, size_of_topic(&topic));
        let is_full = page.topics.len() == TOPICS_PER_PAGE
            || partitions + added > PARTITIONS_PER_PAGE
            || bytes + size > BYTES_PER_PAGE;
        if is_full && !page.topics.is_empty() {
            pages.push(std::mem::replace(&mut page, sync.clone()));
            (partitions, bytes) = (0, 0);
        }
        (partitions, bytes) = (partitions + added, bytes + size);
        page.topics.push(topic);
    }
    pages.push(page);
    pages
}

fn size_of_topic(topic: &SourceTopic) -> usize {
    let settings: usize = topic.configs.iter().map(|it| it.key.len() + it.value.len()).sum();
    topic.name.len() + settings + size_of_val(&topic.promoted_ends[..]) + size_of_val(&topic.logs[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_topic_is_on_one_page() {
        for (count, partitions, expected) in
            [(0, 1, &[0][..]), (4_001, 1, &[2_000, 2_000, 1]), (3, 5_000, &[2, 1]), (2, 20_000, &[1, 1])]
        {
            let topic =
                |number: usize| SourceTopic { name: number.to_string().into(), partitions, ..Default::default() };
            let sync =
                LinkSync { topics: (0..count).map(topic).collect(), acls: Some(Vec::new()), ..Default::default() };
            let pages = pages(sync.clone());
            assert_eq!(Vec::from_iter(pages.iter().map(|page| page.topics.len())), expected);
            assert_eq!(pages.iter().filter(|page| page.acls.is_some()).count(), 1);
            assert_eq!(Vec::from_iter(pages.into_iter().flat_map(|page| page.topics)), sync.topics);
        }
    }
}
