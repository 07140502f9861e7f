use super::*;

const A: Uuid = Uuid([1; 16]);
const B: Uuid = Uuid([2; 16]);

/// Formats each member's partitions. `A0 A1 B0` stands for partitions 0 and 1 of topic A, and partition 0 of topic B.
fn shown(given: &[Partitions]) -> Vec<String> {
    let one = |partitions: &Partitions| {
        let each = partitions.iter().flat_map(|(topic, indexes)| {
            indexes.iter().map(move |index| format!("{}{index}", if *topic == A { "A" } else { "B" }))
        });
        each.collect::<Vec<_>>().join(" ")
    };
    given.iter().map(one).collect()
}

/// A test member: its name, its subscribed topics, and its partitions in the previous target assignment.
type Subscriber<'a> = (&'static str, &'a [Uuid], &'a [(Uuid, i32)]);

fn assign(assignor: Assignor, members: &[Subscriber<'_>], counts: &[(Uuid, i32)]) -> Vec<String> {
    let ids: Vec<Str> = members.iter().map(|(id, ..)| Str::from(*id)).collect();
    let mut targets = vec![Partitions::new(); members.len()];
    for (target, (_, _, last)) in targets.iter_mut().zip(members) {
        for (topic, index) in *last {
            target.entry(*topic).or_default().insert(*index);
        }
    }
    let candidates = ids.iter().zip(&targets).zip(members).map(|((id, target), (_, topics, _))| Candidate {
        id,
        // A member whose name starts with a capital letter is static.
        instance_id: id.starts_with(char::is_uppercase).then_some(id),
        topics: Rc::new(topics.iter().copied().collect()),
        target: Some(target),
        reached_in: Duration::ZERO,
        rack: "",
    });
    shown(&assignor.assign(&candidates.collect::<Vec<_>>(), &counts.iter().copied().collect(), &ReplicaRacks::new()))
}

#[test]
fn uniform_balances_and_moves_as_little_as_it_can() {
    let uniform = |members: &[Subscriber<'_>], counts| assign(Assignor::Uniform, members, counts);
    assert_eq!(uniform(&[("a", &[A], &[])], &[(A, 3)]), ["A0 A1 A2"]);
    // A new member gets only as many partitions as are needed for balance.
    let first = [(A, 0), (A, 1), (A, 2)];
    assert_eq!(uniform(&[("a", &[A], &first), ("b", &[A], &[])], &[(A, 3)]), ["A0 A1", "A2"]);
    // With three partitions for two members, the member that already has two keeps both.
    assert_eq!(uniform(&[("a", &[A], &[(A, 0)]), ("b", &[A], &[(A, 1), (A, 2)])], &[(A, 3)]), ["A0", "A1 A2"]);
    // Topic A has more partitions now, and topic B was deleted.
    assert_eq!(uniform(&[("a", &[A, B], &[(A, 0), (B, 0)]), ("b", &[A, B], &[(A, 1)])], &[(A, 4)]), ["A0 A2", "A1 A3"]);
    assert_eq!(uniform(&[("a", &[A], &[]), ("b", &[A], &[])], &[(A, 1)]), ["A0", ""]);
}

#[test]
fn uniform_gives_members_only_what_they_subscribe_to() {
    let all = [(A, 0), (A, 1), (A, 2), (A, 3)];
    let members: &[Subscriber<'_>] = &[("a", &[A], &[]), ("b", &[A, B], &all), ("c", &[B], &[])];
    assert_eq!(assign(Assignor::Uniform, members, &[(A, 4), (B, 2)]), ["A0 A1", "A2 A3", "B0 B1"]);
    assert_eq!(assign(Assignor::Uniform, &[("a", &[B], &[]), ("b", &[], &all)], &[(A, 4)]), ["", ""]);
}

#[test]
fn range_gives_equal_numbers_of_all_topics_to_one_member() {
    let members: &[Subscriber<'_>] = &[("b", &[A, B], &[]), ("a", &[A, B], &[]), ("Z", &[A], &[])];
    assert_eq!(assign(Assignor::Range, members, &[(A, 3), (B, 3)]), ["A2 B2", "A1 B0 B1", "A0"]);
    assert_eq!(assign(Assignor::Range, &members[..2], &[(A, 3), (B, 3)]), ["A2 B2", "A0 A1 B0 B1"]);
}

#[test]
fn uniform_prefers_members_that_will_hear_of_it_first() {
    // Each tuple in `members` holds the seconds until the member's next heartbeat, and its current partitions of topic
    // A.
    let assign = |members: &[(u64, &[i32])], count: i32| {
        let ids: Vec<Str> = (0..members.len()).map(|index| Str::from(index.to_string())).collect();
        let targets: Vec<Partitions> =
            members.iter().map(|(_, has)| Partitions::from([(A, has.iter().copied().collect())])).collect();
        let topics = Rc::new(BTreeSet::from([A]));
        let candidates = ids.iter().zip(&targets).zip(members).map(|((id, target), (seconds, _))| Candidate {
            id,
            instance_id: None,
            topics: Rc::clone(&topics),
            target: Some(target),
            reached_in: Duration::from_secs(*seconds),
            rack: "",
        });
        shown(&Assignor::Uniform.assign(
            &candidates.collect::<Vec<_>>(),
            &BTreeMap::from([(A, count)]),
            &ReplicaRacks::new(),
        ))
    };
    // Each member is given as (seconds until its next heartbeat, its partitions). Partitions 6 and 7 have no owner, and
    // go to the members whose next heartbeats come first.
    assert_eq!(assign(&[(4, &[0, 1]), (1, &[2, 3]), (0, &[4, 5])], 8), ["A0 A1", "A2 A3 A7", "A4 A5 A6"]);
    // The last member has just joined, and gets a partition from the member whose next heartbeat comes first.
    assert_eq!(assign(&[(4, &[0, 1]), (1, &[2, 3]), (3, &[4, 5]), (0, &[])], 6), ["A0 A1", "A2", "A4 A5", "A3"]);
}

/// Assigns topic A with the uniform assignor. `members` holds each member's rack and previous assignment. `replicas`
/// has one word per partition, whose letters name the racks of that partition's replicas.
fn assign_in_racks(members: &[(&str, Partitions)], replicas: &str) -> Vec<Partitions> {
    let (id, topics) = (Str::from("any"), Rc::new(BTreeSet::from([A])));
    let candidates = members.iter().map(|(rack, target)| Candidate {
        id: &id,
        instance_id: None,
        rack,
        topics: Rc::clone(&topics),
        target: Some(target),
        reached_in: Duration::ZERO,
    });
    let words = (0..).zip(replicas.split_whitespace());
    let racks: ReplicaRacks<'_> =
        words.map(|(index, word)| ((A, index), word.matches(char::is_alphabetic).collect())).collect();
    Assignor::Uniform.assign(&candidates.collect::<Vec<_>>(), &BTreeMap::from([(A, racks.len() as i32)]), &racks)
}

#[test]
fn uniform_gives_members_partitions_in_their_racks() {
    let new = |racks: &[&str], replicas| {
        let members: Vec<_> = racks.iter().map(|rack| (*rack, Partitions::new())).collect();
        shown(&assign_in_racks(&members, replicas))
    };
    assert_eq!(new(&["x", "y", "z"], "y z x"), ["A2", "A0", "A1"]);
    assert_eq!(new(&["x", "y", "z"], "z"), ["", "", "A0"]);
    assert_eq!(new(&["", "x"], "x y"), ["A1", "A0"]);
    // Balance takes precedence over rack locality.
    assert_eq!(new(&["x", "y"], "y y y y"), ["A0 A1", "A2 A3"]);
}

#[test]
fn members_that_join_one_by_one_end_up_near_their_partitions_and_keep_them() {
    for pattern in ["x y z ", "xy yz zx ", "xyz xyz xyz "] {
        let replicas = pattern.repeat(12);
        let mut members = Vec::new();
        for rack in ["x", "x", "y", "z", "z", "y", "x", "y", "z"] {
            members.push((rack, Partitions::new()));
            let given = assign_in_racks(&members, &replicas);
            members.iter_mut().zip(&given).for_each(|((_, target), given)| target.clone_from(given));
            assert_eq!(assign_in_racks(&members, &replicas), given, "{pattern}");
        }
        let replicas: Vec<&str> = replicas.split_whitespace().collect();
        for (rack, target) in members {
            let near = target[&A].iter().filter(|index| replicas[**index as usize].contains(rack));
            assert_eq!(near.count(), 4, "{pattern}: {rack} has {target:?}");
        }
    }
}
