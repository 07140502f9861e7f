//! AlterConfigs replaces all dynamic settings of a resource.

use raftsman_protocol::messages::alter_configs::{
    AlterConfigsRequest, AlterConfigsResourceResponse, AlterConfigsResponse,
};
use rand::Rng;

use super::call::Call;
use super::configs::{Alteration, Change, ChangeKind, alter};
use crate::decide::context::Decision;

pub(super) fn alter_configs(
    call: &Call<'_>,
    request: &AlterConfigsRequest,
    _rng: &mut impl Rng,
) -> Decision<AlterConfigsResponse> {
    let alterations = request.resources.iter().map(|resource| Alteration {
        resource_type: resource.resource_type,
        name: &resource.resource_name,
        changes: resource
            .configs
            .iter()
            .map(|config| Change { key: &config.name, value: config.value.as_deref(), kind: Some(ChangeKind::Set) })
            .collect(),
        replaces: true,
    });
    alter(call, &alterations.collect::<Vec<_>>(), request.validate_only).map(|outcomes| {
        let responses =
            request.resources.iter().zip(outcomes).map(|(resource, (code, message))| AlterConfigsResourceResponse {
                error_code: code.code(),
                error_message: message,
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
            });
        AlterConfigsResponse { responses: responses.collect(), ..Default::default() }
    })
}
