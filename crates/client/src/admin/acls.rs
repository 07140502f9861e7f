//! ACL administration. Resource types, operations and permissions use Kafka's numeric codes.

use raftsman_protocol::messages::create_acls::{AclCreation, CreateAclsRequest};
use raftsman_protocol::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use raftsman_protocol::messages::describe_acls::DescribeAclsRequest;

use crate::connection::check;
use crate::{Client, ClientError};

/// The version of all three requests.
const ACLS_VERSION: i16 = 3;

impl Client {
    /// Creates ACLs in one change. An ACL that already exists is not an error.
    ///
    /// # Errors
    /// The first rejection, or no server responded. The ACLs that were not rejected exist.
    pub async fn create_acls(&self, creations: Vec<AclCreation>) -> Result<(), ClientError> {
        self.create_each_acl(creations).await?.into_iter().collect()
    }

    /// Like [`create_acls`](Self::create_acls), but returns a result for each ACL.
    ///
    /// # Errors
    /// No server responded.
    pub async fn create_each_acl(
        &self,
        creations: Vec<AclCreation>,
    ) -> Result<Vec<Result<(), ClientError>>, ClientError> {
        let what = "creating ACLs";
        let response = self.send_to_any(&CreateAclsRequest { creations }, ACLS_VERSION, what).await?;
        let results = response.results.iter();
        Ok(results.map(|it| check(it.error_code, it.error_message.as_deref(), || what.to_owned())).collect())
    }

    /// Deletes the ACLs that match one of the filters, and returns how many matched.
    ///
    /// # Errors
    /// The first rejection, or no server responded. The filters that were not rejected took effect.
    pub async fn delete_acls(&self, filters: Vec<DeleteAclsFilter>) -> Result<usize, ClientError> {
        let what = "deleting ACLs";
        let response = self.send_to_any(&DeleteAclsRequest { filters }, ACLS_VERSION, what).await?;
        let results = response.filter_results.iter();
        results
            .map(|it| {
                check(it.error_code, it.error_message.as_deref(), || what.to_owned()).map(|()| it.matching_acls.len())
            })
            .sum()
    }

    /// The ACLs that match a filter, in the form that would create them.
    ///
    /// # Errors
    /// The server rejected the request, or no server responded.
    pub async fn describe_acls(&self, filter: DeleteAclsFilter) -> Result<Vec<AclCreation>, ClientError> {
        let request = DescribeAclsRequest {
            resource_type_filter: filter.resource_type_filter,
            resource_name_filter: filter.resource_name_filter,
            pattern_type_filter: filter.pattern_type_filter,
            principal_filter: filter.principal_filter,
            host_filter: filter.host_filter,
            operation: filter.operation,
            permission_type: filter.permission_type,
        };
        let what = "describing ACLs";
        let response = self.send_to_any(&request, ACLS_VERSION, what).await?;
        check(response.error_code, response.error_message.as_deref(), || what.to_owned())?;
        let acls = response.resources.iter().flat_map(|resource| {
            resource.acls.iter().map(|acl| AclCreation {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                resource_pattern_type: resource.pattern_type,
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: acl.operation,
                permission_type: acl.permission_type,
            })
        });
        Ok(acls.collect())
    }
}
