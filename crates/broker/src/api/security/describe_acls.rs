//! DescribeAcls (key 29): the ACLs that match a filter, from this node's metadata.

use std::collections::BTreeMap;

use raftsman_metadata::{AclFilter, Acls};
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_acls::{
    AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse,
};
use raftsman_types::ErrorCode;

use crate::api::authorize::{CLUSTER_REJECTION, rejectable};
use crate::api::{CloseReason, Context, Node};

rejectable!(DescribeAclsRequest, Cluster, DescribeAclsResponse { error_message: Some(CLUSTER_REJECTION.into()) });

pub async fn handle(
    ctx: &Context<impl Node>,
    request: DescribeAclsRequest,
    _version: i16,
) -> Result<DescribeAclsResponse, CloseReason> {
    let filter = AclFilter {
        resource_type: request.resource_type_filter,
        name: request.resource_name_filter.as_deref(),
        pattern_type: request.pattern_type_filter,
        principal: request.principal_filter.as_deref(),
        host: request.host_filter.as_deref(),
        operation: request.operation,
        permission: request.permission_type,
    };
    let (code, message) = match filter.check() {
        _ if !ctx.authorizer().is_configured() => {
            (ErrorCode::SecurityDisabled, "No Authorizer is configured on the broker")
        }
        Err(message) => (ErrorCode::InvalidRequest, message),
        Ok(()) => {
            let resources = by_resource(&ctx.state.metadata().load().acls, filter);
            return Ok(DescribeAclsResponse { resources, ..Default::default() });
        }
    };
    Ok(DescribeAclsResponse { error_code: code.code(), error_message: Some(Str::from(message)), ..Default::default() })
}

fn by_resource(acls: &Acls, filter: AclFilter<'_>) -> Vec<DescribeAclsResource> {
    let mut resources = BTreeMap::<_, Vec<AclDescription>>::new();
    for (_, acl) in acls.matching(filter) {
        resources.entry((acl.resource_type, &acl.name, acl.pattern_type)).or_default().push(AclDescription {
            principal: Str::copy_from(&acl.principal),
            host: Str::copy_from(&acl.host),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
        });
    }
    let described = resources.into_iter().map(|((resource_type, name, pattern_type), acls)| DescribeAclsResource {
        resource_type: resource_type.code(),
        resource_name: Str::copy_from(name),
        pattern_type: pattern_type.code(),
        acls,
    });
    described.collect()
}
