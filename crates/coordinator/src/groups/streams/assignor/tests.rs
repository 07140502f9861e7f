use super::super::topology::SubtopologyTasks;
use super::*;

const ROLES: [(&str, Role); 3] = [("s", Role::Standby), ("w", Role::Warmup), ("", Role::Active)];

/// Parses a plan such as `a=3 b=2!`: the task count of each subtopology, where `!` marks a stateful subtopology.
fn plan(text: &str) -> TaskPlan {
    let work = |word: &str| {
        let (id, tasks) = word.split_once('=').unwrap();
        let is_stateful = tasks.ends_with('!');
        (Str::copy_from(id), SubtopologyTasks { tasks: tasks.trim_end_matches('!').parse().unwrap(), is_stateful })
    };
    text.split_whitespace().map(work).collect()
}

/// Runs the assignor and formats the result. `members` looks like `1:a0,a1s,b0=7 2:b0`: each word is a member's process
/// id and previous tasks. The suffix `s` marks a standby task, `w` a warm-up task, and `=7` state on disk up to offset
/// 7. A process whose id ends in `+` reports its lag, and its changelogs end at offset 9.
fn assigned(members: &str, plan_text: &str, standbys: usize) -> String {
    let place = |word: &str| {
        let (subtopology, partition) = word.split_at(1);
        (Str::copy_from(subtopology), partition.parse().unwrap())
    };
    let task = |word: &str| {
        let (word, role) = ROLES.iter().find_map(|(mark, role)| Some((word.strip_suffix(mark)?, *role))).unwrap();
        let (subtopology, partition) = place(word);
        Task { role, subtopology, partition }
    };
    let state = |word: &str| {
        let (word, offset) = word.split_once('=').unwrap();
        let (subtopology_id, partition) = place(word);
        TaskOffset { subtopology_id, partition, offset: offset.parse().unwrap() }
    };
    let members: Vec<(Str, &str, Tasks, Vec<TaskOffset>)> = members
        .split_whitespace()
        .enumerate()
        .map(|(position, word)| {
            let (process, tasks) = word.split_once(':').unwrap();
            let words = tasks.split(',').filter(|task| !task.is_empty());
            let (states, tasks): (Vec<&str>, Vec<&str>) = words.partition(|word| word.contains('='));
            let (tasks, states) = (tasks.into_iter().map(task).collect(), states.into_iter().map(state).collect());
            (Str::from(position.to_string()), process, tasks, states)
        })
        .collect();
    let candidates = members.iter().map(|(id, process_id, target, states)| Candidate {
        id,
        process_id,
        target: Some(target),
        states,
        caught_up: states
            .iter()
            .filter(|state| state.offset == 9)
            .map(|state| (&state.subtopology_id, state.partition))
            .collect(),
        reports_lag: process_id.ends_with('+'),
        tags: &[],
    });
    let candidates: Vec<Candidate<'_>> = candidates.collect();
    let standbys = Standbys { count: standbys, spread_over: Vec::new() };
    let shown = assign(&candidates, &plan(plan_text), &standbys, 2).into_iter().map(|tasks| {
        let task = |task: &Task| {
            let (mark, _) = ROLES.iter().find(|(_, role)| *role == task.role).unwrap();
            format!("{}{}{mark}", task.subtopology, task.partition)
        };
        tasks.iter().map(task).collect::<Vec<_>>().join(",")
    });
    shown.collect::<Vec<_>>().join(" ")
}

#[test]
fn tasks_are_shared_and_stay_where_they_are() {
    let cases = [
        ("1: 2:", "a=4", 0, "a0,a2 a1,a3"),
        ("1: 2:", "a=1 b=2", 0, "a0,b1 b0"),
        // Stateful tasks are balanced separately, and across processes before threads.
        ("1:a0,a1,b0,b1 2:", "a=2 b=2!", 0, "a0,b0 a1,b1"),
        ("1: 1: 2: 2:", "a=2!", 0, "a0  a1 "),
        // A member joins: only the other members' excess tasks move.
        ("1:a0,a1 2:a2,a3 3:", "a=4", 0, "a0,a1 a2 a3"),
        // A member has left, so its task a3 goes to the member with the fewest tasks.
        ("1:a0,a1 2:a2", "a=4", 0, "a0,a1 a2,a3"),
        ("1:a0,a1,a2,a3", "a=2", 0, "a0,a1"),
        // More members than tasks.
        ("1: 2:a0 3:", "a=1", 0, " a0 "),
        // A departed member's task goes to the member that has a standby of that task.
        ("1:a0 2:a1s 3:", "a=2!", 0, "a0 a1 "),
        // A task moves to another thread of the same process.
        ("1:a0,a1 1: 2:", "a=2!", 0, "a0 a1 "),
        // Standbys go to a different process than their active task, and do not move without need.
        ("1: 2:", "a=2!", 1, "a0,a1s a1,a0s"),
        ("1: 2:", "a=2", 1, "a0 a1"),
        ("1:a0 2:a1 3:a0s,a1s", "a=2!", 1, "a0,a1s a1 a0s"),
        ("1: 1:", "a=2!", 1, "a0 a1"),
        ("1: 2: 3:", "a=1!", 5, "a0 a0s a0s"),
        ("", "a=2", 0, ""),
        // A restarted instance gets back the tasks whose state it has, and the other members keep the rest.
        ("1:a0,a1,a2,a3 2:a0=5,a1=5", "a=4!", 0, "a2,a3 a0,a1"),
        ("1:a0,a1,a2,a3 2:a0=5", "a=4!", 0, "a1,a2 a0,a3"),
        // The task goes to the member with the newest state on disk, unless another member has a standby.
        ("1: 2:a0=5 3:a0=7", "a=1!", 0, "  a0"),
        ("1:a0s 2:a0=5 3:", "a=1!", 0, "a0  "),
        ("1:a0 2: 3:a0=7", "a=1!", 1, "a0  a0s"),
    ];
    for (members, plan, standbys, expected) in cases {
        assert_eq!(assigned(members, plan, standbys), expected, "{members} share {plan} with {standbys} copies");
    }
}

#[test]
fn a_task_moves_when_its_next_member_has_the_state() {
    let cases = [
        ("1+:a0,a1,b0,b1 2+:", "a=2! b=2", 0, "a0,a1,b0 b1,a1w"),
        ("1+:a0,a1 2+:a1w,a1=5", "a=2!", 0, "a0,a1 a1w"),
        ("1+:a0,a1 2+:a0w,a0=9", "a=2!", 0, "a1 a0"),
        // Two tasks warm up at a time, and warm-ups in progress continue.
        ("1+:a0,a1,a2,a3,a4,a5 2+:", "a=6!", 0, "a0,a1,a2,a3,a4,a5 a3w,a4w"),
        ("1+:a0,a1,a2,a3,a4,a5 2+:a4w,a5w", "a=6!", 0, "a0,a1,a2,a3,a4,a5 a4w,a5w"),
        // A task needs no warm-up if no member has its state, or if the new owner's process has the state.
        ("1+: 2+:a1w", "a=2!", 0, "a0 a1"),
        ("1+:a0,a1 1+:", "a=2!", 0, "a0 a1"),
        // A departed member's task runs on the member that has a standby of it, until the new owner has warmed up.
        ("1+:a0,a1s 2+:", "a=2!", 1, "a0,a1 a0s,a1w"),
    ];
    for (members, plan, standbys, expected) in cases {
        assert_eq!(assigned(members, plan, standbys), expected, "{members} share {plan} with {standbys} copies");
    }
}

#[test]
fn warming_up_ends_in_equal_shares() {
    for (tasks, count, standbys) in
        (1..14).flat_map(|tasks| (2..7).flat_map(move |count| [(tasks, count, 0), (tasks, count, 1)]))
    {
        let plan = format!("a={tasks}! b=3");
        let mut given = assigned("0+:", &plan, standbys) + &" ".repeat(count - 1);
        // In each round, one warm-up task catches up by reporting offset 9. Most processes have two threads.
        for _ in 0..=tasks {
            if let Some(task) = given.split([' ', ',']).find_map(|task| task.strip_suffix('w')) {
                given = given.replacen(&format!("{task}w"), &format!("{task}w,{task}=9"), 1);
            }
            let members = given.split(' ').enumerate().map(|(index, tasks)| format!("{}+:{tasks} ", index.div_ceil(2)));
            given = assigned(&members.collect::<String>(), &plan, standbys);
        }
        let active = |tasks: &str| tasks.split(',').filter(|task| task.ends_with(char::is_numeric)).count();
        let shares: Vec<usize> = given.split(' ').map(active).collect();
        assert!(!given.contains('w') && shares.iter().sum::<usize>() == tasks + 3, "{plan}: {given}");
        assert!(shares.iter().max().unwrap() - shares.iter().min().unwrap() <= 1, "{plan}: {given}");
    }
}

#[test]
fn an_assignment_stays_as_it_is_while_nothing_changes() {
    let mut members = "1: 1: 2: 3:".to_owned();
    let mut last = String::new();
    for round in 0..3 {
        let next = assigned(&members, "a=7! b=3 c=2!", 1);
        assert!(round == 0 || next == last, "{last} became {next}");
        members = ["1", "1", "2", "3"]
            .iter()
            .zip(next.split(' '))
            .map(|(process, tasks)| format!("{process}:{tasks} "))
            .collect();
        last = next;
    }
}

#[test]
fn copies_are_kept_in_other_zones() {
    let zones = ["a", "a", "a", "b"].map(|zone| [KeyValue { key: "zone".into(), value: zone.into() }]);
    let names = ["0", "1", "2", "3"].map(Str::from);
    let member = |index: usize, target| Candidate {
        id: &names[index],
        process_id: &names[index],
        target,
        states: &[],
        caught_up: Vec::new(),
        reports_lag: false,
        tags: &zones[index],
    };
    let plan = plan("a=2!");
    let spread = Standbys { count: 1, spread_over: vec!["zone".to_owned()] };
    let first: Vec<Candidate<'_>> = (0..4).map(|index| member(index, None)).collect();
    let with_copies = |given: &[Tasks]| -> Vec<usize> {
        let has_copy = |index: &usize| given[*index].iter().any(|task| task.role == Role::Standby);
        (0..given.len()).filter(has_copy).collect()
    };
    assert_eq!(with_copies(&assign(&first, &plan, &spread, 0)), [3]);
    // Once rack awareness is enabled, standbys that were assigned without it move to another zone.
    let given = assign(&first, &plan, &Standbys { count: 1, spread_over: Vec::new() }, 0);
    assert_eq!(with_copies(&given), [2, 3]);
    let second: Vec<Candidate<'_>> = (0..4).map(|index| member(index, Some(&given[index]))).collect();
    assert_eq!(with_copies(&assign(&second, &plan, &spread, 0)), [3]);
}
