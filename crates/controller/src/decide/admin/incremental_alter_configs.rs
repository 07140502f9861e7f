//! Handles IncrementalAlterConfigs, which changes only the settings named in the request (KIP-339).

use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResourceResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
};
use rand::Rng;

use super::call::Call;
use super::configs::{Alteration, Change, ChangeKind, alter};
use crate::decide::context::Decision;

pub(super) fn incremental_alter_configs(
    call: &Call<'_>,
    request: &IncrementalAlterConfigsRequest,
    _rng: &mut impl Rng,
) -> Decision<IncrementalAlterConfigsResponse> {
    let alterations = request.resources.iter().map(|resource| Alteration {
        resource_type: resource.resource_type,
        name: &resource.resource_name,
        changes: resource
            .configs
            .iter()
            .map(|config| Change {
                key: &config.name,
                value: config.value.as_deref(),
                kind: ChangeKind::from_code(config.config_operation),
            })
            .collect(),
        replaces: false,
    });
    alter(call, &alterations.collect::<Vec<_>>(), request.validate_only).map(|outcomes| {
        let responses =
            request.resources.iter().zip(outcomes).map(|(resource, (code, message))| AlterConfigsResourceResponse {
                error_code: code.code(),
                error_message: message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
            });
        IncrementalAlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    })
}
