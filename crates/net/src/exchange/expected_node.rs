use raftsman_protocol::messages::api_versions::{ApiVersionsRequest, ApiVersionsResponse};
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{BrokerId, ErrorCode};

use super::{ExchangeError, ServedVersions};

/// Returns an ApiVersions request that names this software.
pub fn versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "raftsman".into(),
        client_software_version: software_version(env!("CARGO_PKG_VERSION")).into(),
        ..ApiVersionsRequest::default()
    }
}

/// Servers reject the `+` that precedes the build metadata of a semantic version, and a hyphen at the end.
fn software_version(version: &str) -> String {
    version.trim_end_matches(['-', '+', '.']).replace('+', "-")
}

/// The node that a new connection is meant to reach. After addresses have changed, a stale DNS entry may lead to another
/// node, so the server is asked to confirm its identity (KIP-1242).
#[derive(Debug, Clone, Copy)]
pub struct ExpectedNode<'a> {
    pub cluster_id: Option<&'a str>,
    pub node_id: BrokerId,
}

impl ExpectedNode<'_> {
    /// The first version of ApiVersions that names the expected node.
    pub const VERSION: i16 = 5;

    /// Returns the request for the check. Returns `None` if the server is too old for it, or if the cluster ID is
    /// unknown, because the protocol requires both IDs.
    pub fn request(&self, served: &ServedVersions) -> Option<ApiVersionsRequest> {
        served.of(ApiKey::ApiVersions).filter(|versions| versions.contains(&Self::VERSION))?;
        Some(ApiVersionsRequest {
            cluster_id: Some(Str::copy_from(self.cluster_id?)),
            node_id: self.node_id.0,
            ..versions_request()
        })
    }

    /// Checks the response to [`ExpectedNode::request`].
    ///
    /// # Errors
    /// The server is another node, or belongs to another cluster.
    pub fn check(&self, response: &ApiVersionsResponse) -> Result<(), ExchangeError> {
        if response.error_code == ErrorCode::RebootstrapRequired.code() {
            let why = format!("the address leads to another node than node {} of this cluster", self.node_id);
            return Err(std::io::Error::other(why).into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn build_metadata_becomes_a_valid_software_version() {
        let versions = ["0.3.0", "0.3.0+afd9d94", "1.0.0-rc.1+a-"].map(super::software_version);
        assert_eq!(versions, ["0.3.0", "0.3.0-afd9d94", "1.0.0-rc.1-a"]);
    }
}
