//! DescribeAcls (key 29): answers as Kafka does without an authorizer.

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_acls::{DescribeAclsRequest, DescribeAclsResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::{CLUSTER_REFUSAL, refusable};
use crate::api::{Close, Context, Node};

refusable!(DescribeAclsRequest, Cluster, DescribeAclsResponse { error_message: Some(CLUSTER_REFUSAL.into()) });

pub async fn handle(
    _ctx: &Context<impl Node>,
    _request: DescribeAclsRequest,
    _version: i16,
) -> Result<DescribeAclsResponse, Close> {
    let (code, message) = (ErrorCode::SecurityDisabled, "No Authorizer is configured on the broker");
    Ok(DescribeAclsResponse { error_code: code.code(), error_message: Some(Str::from(message)), ..Default::default() })
}
