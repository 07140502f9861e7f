use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use raftsman_types::Uuid;

use super::{Candidate, Partitions};

/// Assigns each subscriber a contiguous range of each topic's partitions. Orders static members first, by instance id,
/// so that they keep their ranges when they restart under new member ids.
pub(super) fn assign(members: &[Candidate<'_>], counts: &BTreeMap<Uuid, i32>) -> Vec<Partitions> {
    let count_of = |topic: &Uuid| counts.get(topic).map_or(0, |count| usize::try_from(*count).unwrap_or(0));
    let mut order: Vec<usize> = (0..members.len()).collect();
    order.sort_by_key(|position| {
        let member = &members[*position];
        (member.instance_id.is_none(), member.instance_id, member.id)
    });
    // A topic with N partitions is assigned to at most its first N subscribers. For each distinct subscription, `open`
    // lists the topics that have fewer so far, so that later members need not check the full topics again.
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    let mut open: HashMap<_, Vec<Uuid>> = HashMap::new();
    for position in order {
        let topics = &members[position].topics;
        open.entry(Rc::as_ptr(topics)).or_insert_with(|| topics.iter().copied().collect()).retain(|topic| {
            let has_space = subscribers.get(topic).map_or(0, Vec::len) < count_of(topic);
            if has_space {
                subscribers.entry(*topic).or_default().push(position);
            }
            has_space
        });
    }
    let mut given = vec![Partitions::new(); members.len()];
    for (topic, subscribers) in subscribers {
        let count = count_of(&topic);
        let (least, extra) = (count / subscribers.len(), count % subscribers.len());
        let mut next = 0;
        for (order, position) in subscribers.into_iter().enumerate() {
            let end = next + least + usize::from(order < extra);
            given[position].insert(topic, (next..end).map(|index| index as i32).collect());
            next = end;
        }
    }
    given
}
