//! ACLs, users, delegation tokens and quotas.

use std::sync::Arc;

use raftsman_metadata::{
    Acl, DelegationToken, MetadataRecord, Operation, PatternType, Permission, QuotaEntity, QuotaKind, ResourceType,
};
use raftsman_protocol::messages::cluster_metadata_records::{
    AccessControlEntryRecord, DelegationTokenRecord, UserScramCredentialRecord,
};
use raftsman_sasl::{TokenKey, token_digest};
use raftsman_types::{ScramCredential, ScramMechanism, WallTime};

use super::Import;
use crate::kraft::{KafkaMetadata, level};

impl Import {
    pub(super) fn add_access(&mut self, kafka: &KafkaMetadata, token_key: Option<&TokenKey>) {
        for record in kafka.acls.values() {
            match acl(record) {
                Some(acl) if acl.host.contains('/') && kafka.metadata_version() < level::NETWORKS_IN_ACLS => {
                    self.reject(format!(
                        "an ACL matches nobody under this Kafka, but would match a network here: remove {acl}"
                    ));
                }
                Some(acl) => self.add(MetadataRecord::CreateAcl { id: record.id, acl: Arc::new(acl) }),
                // An unknown ACL must not be dropped, even if it only allows access. With
                // `allow.everyone.if.no.acl.found`, a resource without ACLs is accessible to everyone.
                None => self.reject(format!(
                    "an ACL of {} for {} has an unknown resource type or operation: remove it with kafka-acls",
                    record.principal, record.resource_name
                )),
            }
        }
        for record in kafka.users.values() {
            match credential(record) {
                Some(credential) => self.add(credential),
                None => {
                    self.findings.losses.push(format!("a password of user {} with an unknown mechanism", record.name))
                }
            }
        }
        for record in kafka.tokens.values() {
            match token_key.map(|key| token(record, key)) {
                Some(Some(token)) => self.add(MetadataRecord::SetDelegationToken(Arc::new(token))),
                Some(None) => self.findings.losses.push(format!("token {}, which is not for users", record.token_id)),
                None => self.findings.losses.push(format!(
                    "token {}, unless the controllers have delegation.token.secret.key",
                    record.token_id
                )),
            }
        }
        self.add_quotas(kafka);
    }

    fn add_quotas(&mut self, kafka: &KafkaMetadata) {
        for ((parts, key), value) in &kafka.quotas {
            let entity = QuotaEntity::from_parts(parts.iter().map(|(kind, name)| (kind.as_str(), name.as_deref())));
            let why = match (entity, QuotaKind::from_key(key)) {
                (Ok(entity), Some(kind)) if entity.takes(kind) && value.is_finite() && *value > 0.0 => {
                    self.add(MetadataRecord::SetQuota { entity, kind, value: Some(*value) });
                    continue;
                }
                (Ok(entity), _) => format!("{entity} cannot have it"),
                (Err(why), _) => why,
            };
            self.findings.losses.push(format!("the quota {key}={value}: {why}"));
        }
    }
}

fn acl(record: &AccessControlEntryRecord) -> Option<Acl> {
    Some(Acl {
        principal: record.principal.as_str().into(),
        resource_type: ResourceType::from_code(record.resource_type)?,
        name: record.resource_name.as_str().into(),
        pattern_type: PatternType::from_code(record.pattern_type)?,
        host: record.host.as_str().into(),
        operation: Operation::from_code(record.operation)?,
        permission: Permission::from_code(record.permission_type)?,
    })
}

fn credential(record: &UserScramCredentialRecord) -> Option<MetadataRecord> {
    let credential = ScramCredential {
        salt: record.salt.to_vec(),
        iterations: record.iterations.try_into().ok()?,
        stored_key: record.stored_key.to_vec(),
        server_key: record.server_key.to_vec(),
        generation: 0,
    };
    let (user, mechanism) = (record.name.as_str().into(), ScramMechanism::from_code(record.mechanism)?);
    Some(MetadataRecord::SetScramCredential { user, mechanism, credential: Some(Arc::new(credential)) })
}

fn token(record: &DelegationTokenRecord, key: &TokenKey) -> Option<DelegationToken> {
    let user = |principal: &str| principal.strip_prefix("User:").map(Arc::from);
    Some(DelegationToken {
        digest: token_digest(&key.hmac(&record.token_id)),
        id: record.token_id.as_str().into(),
        owner: user(&record.owner)?,
        requester: user(&record.requester)?,
        renewers: record.renewers.iter().map(|renewer| user(renewer)).collect::<Option<_>>()?,
        issued: WallTime(record.issue_timestamp),
        expires: WallTime(record.expiration_timestamp),
        max_expires: WallTime(record.max_timestamp),
    })
}
