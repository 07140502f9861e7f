//! Creates topics on behalf of broker components that have no controller client: `_schemas`, the internal topics of
//! streams groups, and the dead-letter topics of share groups.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use raftsman_coordinator::groups::TopicsToCreate;
use raftsman_metadata::Authorizer;
use raftsman_protocol::messages::create_topics::{CreatableTopic, CreateTopicsRequest};
use raftsman_types::{Caller, ErrorCode};

use super::forward::{Outcome, ask_controller, needs_authorizer};
use crate::cluster::{ControllerClient, MetadataCache};
use crate::coordinator::TopicCreator;
use crate::schemas::OwnTopicCreator;

/// The CreateTopics version sent to the controller. Later versions also return the topic's configs, which are not
/// needed.
const CREATE_TOPICS_VERSION: i16 = 4;
const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn creator(
    controller: ControllerClient,
    authorizer: Authorizer,
    metadata: MetadataCache,
) -> Arc<TopicCreator> {
    Arc::new(move |asked: TopicsToCreate| {
        let creator = metadata.load().acls.effective_caller(&asked.creator).into_owned();
        let needs_authorizer = needs_authorizer(&authorizer, &metadata.load(), &creator);
        let controller = controller.clone();
        async move {
            let group = asked.group_id.clone();
            let failure = match needs_authorizer {
                Ok(needs_authorizer) => create(&controller, &creator, asked.topics, needs_authorizer).await,
                Err(rejection) => Some(reason(rejection)),
            };
            if let Some(why) = &failure {
                tracing::warn!(%group, "topics that the group needs cannot be created: {why}");
            }
            failure
        }
        .boxed()
    })
}

pub(crate) fn own_creator(controller: &ControllerClient) -> OwnTopicCreator {
    let controller = controller.clone();
    Arc::new(move |topic| {
        let controller = controller.clone();
        async move { create(&controller, &Caller::NODE, vec![topic], false).await }.boxed()
    })
}

async fn create(
    controller: &ControllerClient,
    creator: &Caller,
    topics: Vec<CreatableTopic>,
    needs_authorizer: bool,
) -> Option<String> {
    let request = CreateTopicsRequest { topics, ..Default::default() };
    let reply = ask_controller(controller, creator, needs_authorizer, &request, CREATE_TOPICS_VERSION, TIMEOUT);
    let response = match reply.await {
        Ok(Ok((response, _))) => response,
        Ok(Err(rejection)) => return Some(reason(rejection)),
        Err(error) => return Some(error.to_string()),
    };
    let is_missing = |code: i16| code != ErrorCode::None.code() && code != ErrorCode::TopicAlreadyExists.code();
    let mut missing = response.topics.into_iter().filter(|topic| is_missing(topic.error_code));
    missing.next().map(|topic| {
        let why =
            topic.error_message.map_or_else(|| ErrorCode::from_code(topic.error_code).name().to_owned(), String::from);
        format!("{}: {why}", topic.name)
    })
}

fn reason(rejection: Outcome) -> String {
    rejection.message.map_or_else(|| rejection.code.name().to_owned(), String::from)
}
