//! Authorization tests that deny each permission that a request needs, one at a time.
//!
//! Each `table!` entry has a request and its version, followed by one row per denial. A row lists the denied
//! permissions and a check of the response. If a row lists several permissions, any one of them authorizes the request.
//!
//! The error codes are Kafka's authorization errors: 29 for topics, 30 for groups, 31 for the cluster, and 53 for
//! transactional ids.

/// Sets fields of a message. `[{ .. }]` stands for a list with one item. A string can also be given for an
/// `Option<Str>` or a list of strings.
macro_rules! fill {
    ($message:expr, {}) => { let _ = &mut $message; };
    ($message:expr, { $field:ident: [{ $($item:tt)* }] $(, $($rest:tt)*)? }) => {
        fill!(*List::only_item(&mut $message.$field), { $($item)* });
        fill!($message, { $($($rest)*)? });
    };
    ($message:expr, { $field:ident: $value:expr $(, $($rest:tt)*)? }) => {
        Field::set(&mut $message.$field, $value);
        fill!($message, { $($($rest)*)? });
    };
}

/// Builds a message with the given fields. All other fields have their default values.
macro_rules! message {
    ($module:ident::$name:ident $fields:tt) => {{
        let mut message = raftsman_protocol::messages::$module::$name::default();
        fill!(message, $fields);
        message
    }};
}

/// Runs `check` for every row, in order, and then panics with a list of all rows that failed.
macro_rules! table {
    ($broker:expr; $(
        $module:ident::$name:ident $version:literal $fields:tt
        $([$($operation:ident $resource:ident),+] => $is_rejection:expr;)+
    )+) => {
        let mut failures: Vec<String> = Vec::new();
        $(
            let request = || message!($module::$name $fields);
            $(
                let permissions = [$((Operation::$operation, $resource)),+];
                failures.extend(check($broker, &request, $version, &permissions, $is_rejection).await);
            )+
        )+
        assert!(failures.is_empty(), "{}", failures.join("\n"));
    };
}

mod cluster;
mod groups;
mod sessions;
mod share;
mod tokens;
mod topics;
mod transactions;
mod walk;

use std::cell::RefCell;
use std::fmt::Debug;
use std::sync::Arc;

use raftsman_metadata::{Authorizer, AuthorizerSettings, MetadataImage, Operation, Resource, ResourceType, features};
use raftsman_protocol::{ApiKey, Request, Str};
use raftsman_types::{ErrorCode, TopicId, Uuid};

use super::TestBroker;
use super::sole::{AT, SoleBroker};
use crate::api::{controllers, registry};

const CLIENT: &str = "ANONYMOUS";
const OTHER_USER: &str = "other-user";

const TOPIC: &str = "orders";
const TOPIC_ID: Uuid = AT.topic_id.0;
/// A topic that does not exist.
const MISSING: &str = "missing";
const GROUP: &str = "readers";
const TRANSACTION: &str = "payments";

const C: Resource<'static> = Resource::Cluster;
const T: Resource<'static> = Resource::Topic(TOPIC);
const M: Resource<'static> = Resource::Topic(MISSING);
const ANY_TOPIC: Resource<'static> = Resource::Topic("*");
const G: Resource<'static> = Resource::Group(GROUP);
const X: Resource<'static> = Resource::TransactionalId(TRANSACTION);

type Right = (Operation, Resource<'static>);

thread_local! {
    /// The permissions that `table!` has tested on this thread.
    static CHECKED: RefCell<Vec<(ApiKey, (Operation, ResourceType))>> = const { RefCell::new(Vec::new()) };
    /// The requests that `table!` has sent on this thread, for `walk::walk` to resend.
    static STEPS: RefCell<Vec<walk::Step>> = const { RefCell::new(Vec::new()) };
}

/// Runs all `table!` tests on this thread, to show that they cover every permission in the API registry. Then resends
/// their requests as a caller without permissions.
#[test]
fn every_permission_has_a_row_and_a_caller_without_permissions_gets_nowhere() {
    cluster::cluster();
    cluster::clients();
    cluster::links();
    cluster::settings();
    cluster::at_a_controller();
    groups::classic_groups();
    groups::offsets();
    groups::consumer_groups();
    groups::streams_groups();
    share::members();
    share::offsets();
    share::state();
    tokens::who_sees_a_token();
    topics::records();
    topics::descriptions();
    transactions::producers();
    transactions::descriptions();
    let checked = CHECKED.take();
    let of_brokers = registry::APIS.iter().map(|api| (api.key, api.permissions));
    let lines = of_brokers.chain(controllers::APIS.iter().map(|api| (api.key, api.permissions)));
    let stated = lines.flat_map(|(key, permissions)| permissions.iter().map(move |right| (key, *right)));
    let unchecked: Vec<_> = stated.filter(|right| !checked.contains(right)).collect();
    assert!(unchecked.is_empty(), "{unchecked:?}");
    walk::walk(&STEPS.take());
}

/// Creates a broker that leads `orders` and runs all coordinators. The broker has no controller address, so its
/// requests to the controller fail immediately.
fn coordinator() -> SoleBroker {
    let mut sole = SoleBroker::with_authorizer(&[], Authorizer::standard(AuthorizerSettings::default()));
    sole.support(features::SUPPORTED);
    sole.finalize(features::RAFTSMAN_METADATA_VERSION, 1);
    sole.add_topic("__transaction_state", TopicId(Uuid([3; 16])));
    sole.add_topic("__consumer_offsets", TopicId(Uuid([4; 16])));
    sole.add_topic("__share_group_state", TopicId(Uuid([5; 16])));
    for feature in [features::GROUP_VERSION, features::SHARE_VERSION, features::STREAMS_VERSION] {
        sole.finalize(feature, 1);
    }
    sole
}

/// Changes the metadata that handlers see. Replicas and coordinators keep the old metadata.
fn change_metadata(broker: &TestBroker, change: impl FnOnce(&mut MetadataImage)) {
    let mut image = (*broker.state.metadata.load()).clone();
    change(&mut image);
    image.version += 1;
    broker.state.metadata.publish(Arc::new(image));
}

/// Replaces all ACLs, so that everything is allowed except these permissions of the user.
fn deny(broker: &TestBroker, user: &'static str, permissions: &[Right]) {
    change_metadata(broker, |image| image.allow_all_but(user, permissions));
}

/// Checks one row of a `table!`. The request must be denied if the client has none of `permissions`. It must not be
/// denied if the client keeps one of them, or if only another user lacks them. Returns the unexpected responses.
async fn check<R: Request<Response: Debug>>(
    broker: &TestBroker,
    request: &dyn Fn() -> R,
    version: i16,
    permissions: &[Right],
    is_rejection: fn(&R::Response) -> bool,
) -> Vec<String> {
    CHECKED.with_borrow_mut(|checked| {
        checked
            .extend(permissions.iter().map(|(operation, resource)| (R::KEY, (*operation, resource.resource_type()))));
    });
    // Calling `request` may advance the client's session epoch. Every request that is built must therefore be sent, or
    // the broker would see a gap in the epochs.
    let first = request();
    STEPS.with_borrow_mut(|steps| steps.extend(walk::steps(&first)));
    let mut first = Some(first);
    let mut cases = vec![(CLIENT, permissions.to_vec(), true), (OTHER_USER, permissions.to_vec(), false)];
    cases.extend(
        permissions.iter().map(|kept| (CLIENT, permissions.iter().copied().filter(|r| r != kept).collect(), false)),
    );
    let mut failures = Vec::new();
    for (user, denied, is_rejected) in cases {
        deny(broker, user, &denied);
        let response = broker.ask(&first.take().unwrap_or_else(request), version).await.unwrap();
        if is_rejection(&response) != is_rejected {
            failures.push(format!("version {version}, row {permissions:?}, {user} without {denied:?}: {response:?}"));
        }
    }
    failures
}

/// Sends a request that must succeed, retrying while its coordinator loads.
async fn prepare<R: Request<Response: Debug>>(
    broker: &TestBroker,
    request: R,
    version: i16,
    code: fn(&R::Response) -> i16,
) -> R::Response {
    loop {
        let response = broker.ask(&request, version).await.unwrap();
        match ErrorCode::from_code(code(&response)) {
            ErrorCode::None => return response,
            ErrorCode::CoordinatorLoadInProgress => raftsman_env::task::yield_now().await,
            _ => panic!("{response:?}"),
        }
    }
}

/// Whether the authorized-operations bit field `bits` has every operation on `resource` except `missing`.
fn lacks_only(bits: i32, missing: Operation, resource: Resource<'_>) -> bool {
    let others = resource.operations().iter().filter(|operation| **operation != missing);
    bits == others.map(|operation| 1 << *operation as u8).sum::<i32>()
}

/// A list in a message.
trait List {
    type Item;

    /// The first item, which is added with its defaults if the list is empty.
    fn only_item(&mut self) -> &mut Self::Item;
}

impl<I: Default> List for Vec<I> {
    type Item = I;

    fn only_item(&mut self) -> &mut I {
        self.resize_with(1, I::default);
        &mut self[0]
    }
}

impl<I: Default> List for Option<Vec<I>> {
    type Item = I;

    fn only_item(&mut self) -> &mut I {
        self.get_or_insert_default().only_item()
    }
}

/// A field of a message that can be set from a `V`.
trait Field<V> {
    fn set(&mut self, value: V);
}

impl<V> Field<V> for V {
    fn set(&mut self, value: V) {
        *self = value;
    }
}

impl Field<&'static str> for Str {
    fn set(&mut self, value: &'static str) {
        *self = value.into();
    }
}

impl Field<&'static str> for Option<Str> {
    fn set(&mut self, value: &'static str) {
        *self = Some(value.into());
    }
}

impl Field<&'static str> for Vec<Str> {
    fn set(&mut self, value: &'static str) {
        *self = vec![value.into()];
    }
}

impl Field<&'static str> for Option<Vec<Str>> {
    fn set(&mut self, value: &'static str) {
        *self = Some(vec![value.into()]);
    }
}
