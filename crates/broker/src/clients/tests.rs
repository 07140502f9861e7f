use raftsman_protocol::ApiKey;
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::*;

const HOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn at(seconds: u64) -> MonotonicTime {
    MonotonicTime::from_millis(seconds * 1_000)
}

fn connect(clients: &Arc<Clients>, client_id: &str, act: impl FnOnce(&mut Activity)) -> Registration {
    let caller = Caller::of(Principal::anonymous()).with_client_id(Some(client_id));
    let mut activity = Activity { identity: Some(Identity::of(&caller, HOST)), ..Activity::default() };
    act(&mut activity);
    clients.register(HOST, &Arc::new(SharedActivity(Mutex::new(activity))))
}

fn failure(message: &str) -> Failure {
    Failure::new(Some(ApiKey::Produce), ErrorCode::MessageTooLarge, Subject::None, message, at(1))
}

#[test]
fn short_connections_add_up_to_one_client_until_they_expire() {
    let clients = Arc::<Clients>::default();
    for second in 0..20 {
        drop(connect(&clients, "cron", |activity| {
            activity.on_records(TopicId(Uuid([1; 16])), Direction::Write, 1_000, at(second));
            activity.on_failure(failure("too large"));
        }));
    }
    drop(connect(&clients, "looks-around", |activity| activity.on_request(ApiKey::Metadata, 12, at(1))));
    let _open = connect(&clients, "cron", |_| {});
    let all = Vec::from_iter(clients.summarize(at(20)).into_values());
    let [ClientSummary { connections: 1, idle_connections: 1, activity }] = &all[..] else { panic!("{all:?}") };
    assert_eq!((activity.written.per_second(at(20)), activity.written.per_second(at(30))), (1_000.0, 0.0));
    assert_eq!(Vec::from_iter(activity.failures.iter().map(|it| it.count)), [20]);
    assert!(clients.summarize(at(60) + RETENTION).values().all(|it| it.activity.failures.is_empty()));
}

#[test]
fn closed_connections_use_bounded_memory() {
    let (clients, long) = (Arc::<Clients>::default(), "x".repeat(30_000));
    for number in 0..5_000 {
        drop(connect(&clients, &format!("{number}{long}"), |activity| activity.on_failure(failure(&long))));
    }
    let all = clients.summarize(at(2));
    let texts = all.iter().map(|(identity, it)| identity.client_id.len() + it.activity.failures[0].message.len());
    assert!(all.len() > 1_000 && texts.sum::<usize>() < MAX_CLOSED_BYTES / 2, "{}", all.len());
    assert!(clients.open.lock().is_empty());
}

#[test]
fn a_connection_keeps_its_busiest_topics() {
    let mut activity = Activity::default();
    for number in 0..=255 {
        activity.on_records(TopicId(Uuid([number; 16])), Direction::Read, if number == 7 { 999 } else { 1 }, at(1));
    }
    assert!(activity.has_untracked_topics && activity.topics.iter().any(|it| it.id == TopicId(Uuid([7; 16]))));
    assert_eq!(activity.read.recent(at(1)), 255 + 999);
    assert!(size_of::<Activity>() + activity.heap_bytes() < 4_500);
}

#[test]
fn only_some_connections_track_many_topics_at_a_time() {
    let clients = Arc::<Clients>::default();
    let read_ten_topics = || {
        let activity = Arc::<SharedActivity>::default();
        let registration = clients.register(HOST, &activity);
        (0..10).for_each(|id| activity.0.lock().on_records(TopicId(Uuid([id; 16])), Direction::Read, 1, at(1)));
        (activity.0.lock().topics.len(), registration)
    };
    let mut open = Vec::from_iter((0..MAX_WIDE_CONNECTIONS).map(|_| read_ten_topics()));
    assert_eq!(read_ten_topics().0, 4);
    assert_eq!(open.pop().unwrap().0, 10);
    assert_eq!(read_ten_topics().0, 10);
}
