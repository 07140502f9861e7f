//! Copies the source's ACLs and quotas.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftsman_metadata::{MetadataRecord, NoteKind, Operation, Permission, QuotaEntity, Resource, ResourceType};
use raftsman_protocol::messages::alter_client_quotas::OpData;
use raftsman_protocol::messages::alter_link::{LinkSync, SourceAcl, SourceQuota};
use raftsman_protocol::messages::create_acls::AclCreation;
use rand::Rng;

use super::change::{LinkChange, invalid};
use crate::decide::admin::{acls, alter_client_quotas};

/// The ID of a copied ACL starts with this many bytes of its link's ID. A link deletes only such ACLs.
const OWNER_BYTES: usize = 8;

impl LinkChange<'_> {
    pub fn copy_access(&mut self, sync: &LinkSync, rng: &mut impl Rng) {
        if let Some(acls) = &sync.acls
            && self.link.settings.copies_acls
            && self.may_copy(NoteKind::Acl, Operation::Alter)
        {
            self.copy_acls(acls, rng);
        }
        if !sync.quotas.is_empty()
            && self.link.settings.copies_quotas
            && self.may_copy(NoteKind::Quota, Operation::AlterConfigs)
        {
            sync.quotas.iter().for_each(|quota| self.copy_quota(quota));
        }
    }

    fn may_copy(&mut self, kind: NoteKind, operation: Operation) -> bool {
        let is_allowed = self.owner_may(operation, Resource::Cluster);
        if !is_allowed {
            self.note(
                kind,
                "",
                format!(
                    "{} created the link, and needs the {operation:?} permission on this cluster.",
                    self.link.owner
                ),
            );
        }
        is_allowed && self.link.state.copies()
    }

    fn copy_acls(&mut self, sources: &[SourceAcl], rng: &mut impl Rng) {
        let mut wanted = BTreeSet::new();
        for source in sources.iter().cloned() {
            let SourceAcl { resource_type, resource_name, pattern_type, principal, host, operation, permission_type } =
                source;
            let creation = AclCreation {
                resource_type,
                resource_name,
                resource_pattern_type: pattern_type,
                principal,
                host,
                operation,
                permission_type,
            };
            match acls::checked(&creation) {
                // They could lock out this cluster's nodes, or hand the cluster to the source's administrators.
                Ok(acl) if acl.resource_type == ResourceType::Cluster => {
                    let message = format!(
                        "ACLs on the cluster are not copied: {} {}.",
                        acl.permission.name(),
                        acl.operation.name()
                    );
                    self.note(NoteKind::Acl, &acl.principal, message);
                }
                Ok(acl) => {
                    wanted.insert(acl);
                }
                Err(error) => {
                    self.note(NoteKind::Acl, &creation.principal, format!("An ACL is not copied: {}", error.message))
                }
            }
        }
        let (present, owner) = (&self.call.context.image.acls, &self.link.id.0[..OWNER_BYTES]);
        let obsolete: Vec<_> =
            present.iter().filter(|(id, acl)| id.0.starts_with(owner) && !wanted.contains(&***acl)).collect();
        // Restrictions come first, in case the changes need several entries.
        for created in [Permission::Deny, Permission::Allow] {
            for acl in wanted.iter().filter(|acl| acl.permission == created && !present.contains(acl)) {
                let mut id = acls::new_id(self.draft.image(), rng);
                id.0[..OWNER_BYTES].copy_from_slice(owner);
                self.draft.push(MetadataRecord::CreateAcl { id, acl: Arc::new(acl.clone()) });
                self.draft.may_split();
            }
            for (id, _) in obsolete.iter().filter(|(_, acl)| acl.permission != created) {
                self.draft.push(MetadataRecord::DeleteAcl { id: *id });
                self.draft.may_split();
            }
        }
    }

    fn copy_quota(&mut self, quota: &SourceQuota) {
        let entity =
            QuotaEntity::from_parts(quota.entity.iter().map(|it| (&*it.entity_type, it.entity_name.as_deref())));
        let change = [OpData { key: quota.key.clone(), value: quota.value, remove: false }];
        match entity.map_err(invalid).and_then(|entity| alter_client_quotas::plan(self.draft.image(), &entity, &change))
        {
            Ok(records) => records.into_iter().for_each(|record| self.draft.push(record)),
            Err(error) => self.note(NoteKind::Quota, &quota.key, format!("A quota is not copied: {}", error.message)),
        }
        self.draft.may_split();
    }
}
