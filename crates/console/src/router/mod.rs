//! The console's routes, and the permission that each needs.

mod large_bodies;
#[cfg(test)]
mod tests;

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};
use axum::{Extension, Router};
use raftsman_http::query::Query;
use raftsman_http::response::Failure;
use raftsman_metadata::Operation::{self, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read};
use raftsman_metadata::Resource;
use raftsman_types::{Caller, Principal};

use crate::login::single_sign_on;
use crate::{
    Shared, admin, applications, brokers, cluster, dead_letters, findings, groups, history, integrity, links, login,
    page, permissions, produce, protect, queues, records, schemas, topics, unknown_request,
};

/// What is checked before a handler of the console runs. Where the console has a login, everything
/// but `Nothing` needs a user. A POST to such a route is a change, which a read-only console rejects the request.
#[derive(Debug, Clone, Copy)]
enum Needs {
    Nothing,
    /// The handler leaves out what the user may not describe, or checks a name in the body.
    User,
    Cluster(Operation),
    /// A right on the topic that this parameter of the URL names.
    Topic(Operation, &'static str),
    /// Create on the cluster, or on the topic that this parameter of the URL names.
    NewTopic(&'static str),
    /// A right on the group that this parameter of the URL names.
    Group(Operation, &'static str),
}

type Table = Vec<(&'static str, MethodRouter<Shared>, Needs)>;

fn page_routes() -> Table {
    vec![("/", get(page::index), Needs::Nothing), ("/{file}", get(page::asset), Needs::Nothing)]
}

/// The routes under `/api`.
fn data_routes() -> Table {
    vec![
        ("/login", post(login::log_in), Needs::Nothing),
        ("/logout", post(login::log_out), Needs::Nothing),
        ("/sso-start", post(single_sign_on::start), Needs::Nothing),
        ("/sso-finish", post(single_sign_on::finish), Needs::Nothing),
        ("/identity", get(login::identity), Needs::User),
        ("/permissions", get(permissions::permissions), Needs::User),
        ("/cluster", get(cluster::cluster), Needs::User),
        ("/health", get(findings::health), Needs::User),
        ("/history", get(history::history), Needs::User),
        ("/disks", get(brokers::disks), Needs::User),
        ("/broker-settings", get(brokers::settings), Needs::Cluster(DescribeConfigs)),
        ("/moves", get(brokers::moves), Needs::User),
        ("/integrity", get(integrity::integrity), Needs::User),
        ("/links", get(links::links), Needs::Cluster(Describe)),
        ("/topics", get(topics::topics), Needs::User),
        ("/topic", get(topics::topic), Needs::Topic(Describe, "name")),
        ("/topic-settings", get(topics::settings), Needs::Topic(DescribeConfigs, "name")),
        ("/records", get(records::records), Needs::Topic(Read, "topic")),
        ("/record", get(records::record), Needs::Topic(Read, "topic")),
        ("/record", post(produce::produce), Needs::User),
        ("/record-part", get(records::part), Needs::Topic(Read, "topic")),
        ("/resend-dead-letter", post(dead_letters::resend), Needs::Topic(Read, "topic")),
        ("/schemas", get(schemas::subjects), Needs::User),
        ("/schema", get(schemas::subject), Needs::User),
        ("/schema", post(admin::subjects::register), Needs::User),
        ("/schema-sample", get(schemas::sample_value), Needs::User),
        ("/schema-settings", post(admin::subjects::configure), Needs::User),
        ("/groups", get(groups::groups), Needs::User),
        ("/group", get(groups::group), Needs::Group(Describe, "name")),
        ("/clients", get(applications::clients), Needs::Cluster(Describe)),
        ("/queues", get(queues::queues), Needs::User),
        ("/queue", get(queues::queue), Needs::Group(Describe, "name")),
        ("/failed-jobs", get(queues::failed_jobs), Needs::Group(Describe, "name")),
        ("/redrive", post(queues::redrive), Needs::Group(Describe, "name")),
        ("/discard", get(queues::preview_discard), Needs::Group(Describe, "name")),
        ("/discard", post(queues::discard), Needs::Group(Describe, "name")),
        ("/typed", get(admin::typed::read), Needs::User),
        ("/create-topic", post(admin::topics::create), Needs::NewTopic("name")),
        ("/topic-change", get(admin::topics::preview_setting), Needs::Topic(AlterConfigs, "name")),
        ("/topic-settings", post(admin::topics::configure), Needs::Topic(AlterConfigs, "name")),
        ("/add-partitions", post(admin::topics::add_partitions), Needs::Topic(Alter, "name")),
        ("/delete-records", get(admin::topics::preview_trim), Needs::Topic(Delete, "name")),
        ("/delete-records", post(admin::topics::delete_records), Needs::Topic(Delete, "name")),
        ("/delete-topic", post(admin::topics::delete), Needs::Topic(Delete, "name")),
        ("/reset-offsets", get(admin::groups::preview), Needs::Group(Describe, "name")),
        ("/reset-offsets", post(admin::groups::reset), Needs::Group(Read, "name")),
        ("/delete-group", get(admin::groups::preview_deletion), Needs::Group(Delete, "name")),
        ("/delete-group", post(admin::groups::delete), Needs::Group(Delete, "name")),
        ("/users", get(admin::users::list), Needs::Cluster(Describe)),
        ("/user", post(admin::users::set_password), Needs::Cluster(Alter)),
        ("/delete-user", post(admin::users::delete), Needs::Cluster(Alter)),
        ("/acls", get(admin::acls::list), Needs::Cluster(Describe)),
        ("/create-acls", post(admin::acls::create), Needs::Cluster(Alter)),
        ("/delete-acls", post(admin::acls::delete), Needs::Cluster(Alter)),
        ("/quotas", get(admin::quotas::list), Needs::Cluster(DescribeConfigs)),
        ("/quota", post(admin::quotas::change), Needs::Cluster(AlterConfigs)),
    ]
}

pub(crate) fn console(console: Shared) -> Router {
    router(page_routes(), &console)
        .nest("/api", router(data_routes(), &console).fallback(unknown_request))
        .layer(from_fn_with_state(console.clone(), protect))
        .with_state(console)
}

fn router(table: Table, console: &Shared) -> Router<Shared> {
    table.into_iter().fold(Router::new(), |router, (path, handler, needs)| {
        router.route(path, handler.route_layer(from_fn_with_state((needs, console.clone()), check)))
    })
}

/// The user is that of the connection's certificate, else that of the request's session or token.
async fn check(
    State((needs, console)): State<(Needs, Shared)>,
    Extension(mut caller): Extension<Caller>,
    query: Query,
    mut request: Request,
    next: Next,
) -> Result<Response, Failure> {
    if matches!(needs, Needs::Nothing) {
        return Ok(next.run(request).await);
    }
    let logins = console.logins.as_ref().filter(|_| caller.principal == Principal::anonymous());
    let session = logins.map(|logins| (logins, request.headers().clone()));
    if let Some((logins, headers)) = &session {
        let (user, has_session) = match logins.identify(&caller, headers, &console.metadata.load()).await {
            Ok(identified) => identified,
            Err(rejection) => return Ok(*rejection),
        };
        caller = user;
        request.extensions_mut().insert(caller.clone());
        if let Some(has_session) = has_session {
            request.extensions_mut().insert(has_session);
        }
    }
    let is_change = !request.method().is_safe();
    if is_change {
        console.check_may_write()?;
    }
    let name = |parameter| query.get(parameter).unwrap_or_default();
    match needs {
        Needs::Nothing | Needs::User => {}
        Needs::Cluster(operation) => console.authorize(&caller, operation, Resource::Cluster)?,
        Needs::Topic(operation, parameter) => {
            console.authorize(&caller, operation, Resource::Topic(name(parameter)))?
        }
        Needs::NewTopic(parameter) => console.authorize_creation(&caller, name(parameter))?,
        Needs::Group(operation, parameter) => {
            console.authorize(&caller, operation, Resource::Group(name(parameter)))?
        }
    }
    let response = if is_change { large_bodies::run(request, next).await? } else { next.run(request).await };
    // Some requests wait for news, and the session may have ended meanwhile. A change keeps its
    // response, because it has been made.
    let Some((logins, headers)) = session.filter(|_| !is_change) else { return Ok(response) };
    let ended = logins.identify(&caller, &headers, &console.metadata.load()).await.err();
    Ok(ended.map_or(response, |rejection| *rejection))
}
