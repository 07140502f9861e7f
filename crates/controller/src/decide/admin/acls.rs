//! Creates and deletes ACLs. All changes of a request go into one metadata log entry, so that no node applies an ALLOW
//! without a DENY from the same request.

use std::sync::Arc;

use raftsman_metadata::{
    Acl, AclFilter, MetadataImage, MetadataRecord, Operation, PatternType, Permission, Resource, ResourceType,
};
use raftsman_protocol::Str;
use raftsman_protocol::messages::create_acls::{AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse};
use raftsman_protocol::messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};
use raftsman_types::{ErrorCode, Uuid};
use rand::Rng;

use super::call::Call;
use crate::decide::context::{Decision, Draft, RequestError, rejection};

/// Kafka's limit for the ACLs that one request creates or deletes.
const MAX_ACLS: usize = 10_000;
/// The maximum total size of the strings in one request's ACLs, so that the log entry and the reply
/// each fit into a message between nodes.
const MAX_TEXT_BYTES: usize = 3 << 20;
/// The maximum length of a resource name, principal or host. Also bounds the depth of the ACL name index.
const MAX_NAME_BYTES: usize = 2048;

pub(super) fn create_acls(
    call: &Call<'_>,
    request: &CreateAclsRequest,
    rng: &mut impl Rng,
) -> Decision<CreateAclsResponse> {
    let text = |it: &AclCreation| it.resource_name.len() + it.principal.len() + it.host.len();
    let is_too_large =
        request.creations.len() > MAX_ACLS || request.creations.iter().map(text).sum::<usize>() > MAX_TEXT_BYTES;
    let admitted = admit(call, is_too_large);
    let mut draft = Draft::new(call.context.image);
    let results = request.creations.iter().map(|creation| {
        let created = admitted.clone().and_then(|()| create(&mut draft, validate_acl(creation)?, rng));
        let (error_code, error_message) = code_and_message(created.err());
        AclCreationResult { error_code, error_message }
    });
    let results = results.collect();
    if let Some((error_code, error_message)) = lockout(call, &draft) {
        let results = vec![AclCreationResult { error_code, error_message }; request.creations.len()];
        return Decision::unchanged(CreateAclsResponse { results, ..Default::default() });
    }
    draft.finish(CreateAclsResponse { results, ..Default::default() })
}

/// Handles DeleteAcls. Each filter is matched against the ACLs as they were before the request. A filter that fails
/// deletes nothing.
pub(super) fn delete_acls(
    call: &Call<'_>,
    request: &DeleteAclsRequest,
    _rng: &mut impl Rng,
) -> Decision<DeleteAclsResponse> {
    let admitted = admit(call, request.filters.len() > MAX_ACLS);
    let mut draft = Draft::new(call.context.image);
    let mut capacity = Capacity { acls: MAX_ACLS, text_bytes: MAX_TEXT_BYTES };
    let results = request.filters.iter().map(|filter| {
        let found = admitted.clone().and_then(|()| matching(call.context.image, filter, &mut capacity));
        for &(id, _) in found.iter().flatten() {
            if draft.image().acls.get(id).is_some() {
                draft.push(MetadataRecord::DeleteAcl { id });
            }
        }
        let matching_acls = found.iter().flatten().map(|(_, acl)| deleted(acl)).collect();
        let (error_code, error_message) = code_and_message(found.err());
        DeleteAclsFilterResult { error_code, error_message, matching_acls }
    });
    let filter_results = results.collect();
    if let Some((error_code, error_message)) = lockout(call, &draft) {
        let rejected = DeleteAclsFilterResult { error_code, error_message, matching_acls: Vec::new() };
        let filter_results = vec![rejected; request.filters.len()];
        return Decision::unchanged(DeleteAclsResponse { filter_results, ..Default::default() });
    }
    draft.finish(DeleteAclsResponse { filter_results, ..Default::default() })
}

/// Runs the checks that can reject the whole request, such as authorization and the size limit.
fn admit(call: &Call<'_>, is_too_large: bool) -> Result<(), RequestError> {
    if !call.is_authorized(Operation::Alter, Resource::Cluster) {
        Err(rejection(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed."))
    } else if !call.context.authorizer.is_configured() {
        Err(rejection(ErrorCode::SecurityDisabled, "No Authorizer is configured."))
    } else if is_too_large {
        Err(rejection(ErrorCode::PolicyViolation, "Unable to perform excessively large batch operation."))
    } else {
        Ok(())
    }
}

/// Returns an error code and message if the ACLs in `draft` would deny the nodes access to each other. The caller
/// reports that error for every item of the request.
fn lockout(call: &Call<'_>, draft: &Draft) -> Option<(i16, Option<Str>)> {
    // Keep the message short: a response may repeat it `MAX_ACLS` times, and must fit into one inter-node message.
    const MESSAGE: &str = "Nodes do not authenticate and would be locked out. No DENY of ClusterAction may match them, and other ACLs \
         of the cluster need this one: kafka-acls --add --allow-principal User:ANONYMOUS --operation ClusterAction \
         --operation Describe --cluster";
    let is_rejected = call.context.authorizer.would_lock_out_nodes(call.context.image, draft.image());
    is_rejected.then(|| (ErrorCode::PolicyViolation.code(), Some(MESSAGE.into())))
}

fn code_and_message(error: Option<RequestError>) -> (i16, Option<Str>) {
    error.map_or((ErrorCode::None.code(), None), |error| (error.code.code(), Some(error.message.into())))
}

fn invalid(message: impl Into<String>) -> RequestError {
    rejection(ErrorCode::InvalidRequest, message)
}

pub(super) fn validate_acl(creation: &AclCreation) -> Result<Acl, RequestError> {
    fn known<T>(field: &str, code: i8, from_code: fn(i8) -> Option<T>) -> Result<T, RequestError> {
        let name = match (field, code) {
            (_, AclFilter::ANY) => "ANY",
            ("patternType", AclFilter::MATCH) => "MATCH",
            _ => "UNKNOWN",
        };
        from_code(code).ok_or_else(|| invalid(format!("Invalid {field} {name}")))
    }
    let acl = Acl {
        resource_type: known("resourceType", creation.resource_type, ResourceType::from_code)?,
        pattern_type: known("patternType", creation.resource_pattern_type, PatternType::from_code)?,
        operation: known("operation", creation.operation, Operation::from_code)?,
        permission: known("permissionType", creation.permission_type, Permission::from_code)?,
        name: creation.resource_name.as_str().into(),
        principal: creation.principal.as_str().into(),
        host: creation.host.as_str().into(),
    };
    let Acl { name, principal, host, .. } = &acl;
    let cluster = Resource::Cluster.name();
    Err(invalid(if acl.resource_type == ResourceType::Cluster && **name != *cluster {
        format!("The only valid name for the CLUSTER resource is {cluster}")
    } else if name.is_empty() {
        "Invalid empty resource name".to_owned()
    } else if [name, principal, host].iter().any(|text| text.len() > MAX_NAME_BYTES) {
        format!("An ACL's resource name, principal and host may each have {MAX_NAME_BYTES} bytes")
    } else if !principal.contains(':') {
        format!(
            "Could not parse principal from `{principal}` (no colon is present separating the principal type from the \
             principal name)"
        )
    } else if host.is_empty() {
        "Host pattern cannot be null or empty".to_owned()
    } else if host.contains('/') && !Acl::is_valid_host(host) {
        format!("Invalid CIDR notation '{host}': expected an address and a length, as in 10.0.0.0/8")
    } else {
        return Ok(acl);
    }))
}

/// Adds an ACL to the draft. Succeeds without a change if the ACL already exists.
fn create(draft: &mut Draft, acl: Acl, rng: &mut impl Rng) -> Result<(), RequestError> {
    if draft.image().acls.contains(&acl) {
        return Ok(());
    }
    let record = MetadataRecord::CreateAcl { id: new_id(draft.image(), rng), acl: Arc::new(acl) };
    let message = "ACLs need a newer format of the metadata. When all nodes are upgraded, run: kafka-features \
                   --bootstrap-server HOST:PORT upgrade --feature raftsman.metadata.version=1";
    draft.image().check_writable(&record).map_err(|_| rejection(ErrorCode::UnsupportedVersion, message))?;
    draft.push(record);
    Ok(())
}

pub(super) fn new_id(image: &MetadataImage, rng: &mut impl Rng) -> Uuid {
    loop {
        let mut bytes = [0; 16];
        rng.fill_bytes(&mut bytes);
        let id = Uuid::from_random(bytes);
        if image.acls.get(id).is_none() {
            return id;
        }
    }
}

/// How many more ACLs a DeleteAcls request may delete, by count and by the total size of their strings.
#[derive(Clone, Copy)]
struct Capacity {
    acls: usize,
    text_bytes: usize,
}

fn matching<'a>(
    image: &'a MetadataImage,
    filter: &'a DeleteAclsFilter,
    capacity: &mut Capacity,
) -> Result<Vec<(Uuid, &'a Arc<Acl>)>, RequestError> {
    let filter = AclFilter {
        resource_type: filter.resource_type_filter,
        name: filter.resource_name_filter.as_deref(),
        pattern_type: filter.pattern_type_filter,
        principal: filter.principal_filter.as_deref(),
        host: filter.host_filter.as_deref(),
        operation: filter.operation,
        permission: filter.permission_type,
    };
    filter.check().map_err(invalid)?;
    let found: Vec<_> = image.acls.matching(filter).take(capacity.acls + 1).collect();
    let text_bytes = found.iter().map(|(_, acl)| acl.name.len() + acl.principal.len() + acl.host.len()).sum();
    *capacity = match (capacity.acls.checked_sub(found.len()), capacity.text_bytes.checked_sub(text_bytes)) {
        (Some(acls), Some(text_bytes)) => Capacity { acls, text_bytes },
        (None, _) => {
            return Err(invalid(format!("Cannot remove more than {MAX_ACLS} acls in a single delete operation.")));
        }
        (_, None) => return Err(invalid("These ACLs are too long for one request: use narrower filters.")),
    };
    Ok(found)
}

fn deleted(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::None.code(),
        error_message: None,
        resource_type: acl.resource_type.code(),
        resource_name: Str::copy_from(&acl.name),
        pattern_type: acl.pattern_type.code(),
        principal: Str::copy_from(&acl.principal),
        host: Str::copy_from(&acl.host),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}
