//! Copies ACLs and quotas from a cluster link's source cluster.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use raftsman_metadata::{
    Acl, MetadataImage, MetadataRecord, NoteKind, Operation, PatternType, Permission, QuotaEntity, Resource,
    ResourceType,
};
use raftsman_protocol::messages::alter_client_quotas::OpData;
use raftsman_protocol::messages::alter_link::{LinkSync, SourceAcl, SourceQuota};
use raftsman_protocol::messages::create_acls::AclCreation;
use raftsman_types::Uuid;
use rand::Rng;

use super::change::{LinkChange, invalid};
use crate::decide::admin::{acls, alter_client_quotas};

/// An ACL that a cluster link copies gets an ID that starts with this many bytes of the link's ID. The prefix marks the
/// link as the owner, and a link deletes only the ACLs that it owns.
const OWNER_BYTES: usize = 8;

/// Identifies the applications that have moved from the source cluster to this one: the topics that a link has made
/// writable, and the principals with ALLOW ACLs on them. Revoking their access in the source cluster must not lock them
/// out here.
struct MovedApplications<'a> {
    topics: BTreeSet<Arc<str>>,
    principals: BTreeSet<&'a str>,
}

impl<'a> MovedApplications<'a> {
    fn of(image: &'a MetadataImage, link_id: Uuid) -> MovedApplications<'a> {
        let writable = image.mirrors_of(link_id).into_iter().filter(|(_, mirror)| mirror.state.is_writable());
        let names =
            writable.map(|(topic, _)| &topic.name).chain(image.deleted_mirrors_of(link_id).map(|(name, _)| name));
        let mut moved = MovedApplications { topics: names.cloned().collect(), principals: BTreeSet::new() };
        let grants =
            image.acls.iter().filter(|(_, acl)| acl.permission == Permission::Allow && moved.covers_topic(acl));
        moved.principals = grants.map(|(_, acl)| &*acl.principal).collect();
        moved
    }

    fn covers_topic(&self, acl: &Acl) -> bool {
        let from = if &*acl.name == "*" { "" } else { &*acl.name };
        let next = self.topics.range::<str, _>((Bound::Included(from), Bound::Unbounded)).next();
        acl.resource_type == ResourceType::Topic && next.is_some_and(|topic| acl.covers(topic))
    }

    /// Whether the link must not copy the creation or deletion of this ACL from the source cluster, because it would
    /// affect an application that now uses this cluster. For a prefixed, wildcard or non-topic ACL, this holds only if
    /// the change restricts access (`restricts`).
    fn is_frozen(&self, acl: &Acl, restricts: bool) -> bool {
        match acl.resource_type {
            ResourceType::Topic => {
                let is_of_one_topic = acl.pattern_type == PatternType::Literal && &*acl.name != "*";
                (restricts || is_of_one_topic) && self.covers_topic(acl)
            }
            _ => restricts && self.principals.contains(&*acl.principal),
        }
    }
}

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
            match acls::validate_acl(&creation) {
                // Skip ACLs on the cluster resource. They could lock out this cluster's nodes, or give the source's
                // administrators control of this cluster.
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
        self.replace_acls(wanted, rng);
    }

    fn replace_acls(&mut self, mut wanted: BTreeSet<Acl>, rng: &mut impl Rng) {
        let image = self.call.context.image;
        let link_id = self.link.id;
        let present = &image.acls;
        let owner = &link_id.0[..OWNER_BYTES];
        let moved = MovedApplications::of(image, link_id);
        let (kept, obsolete): (Vec<_>, Vec<_>) = present
            .iter()
            .filter(|(id, acl)| id.0.starts_with(owner) && !wanted.contains(&***acl))
            .partition(|(_, acl)| moved.is_frozen(acl, acl.permission == Permission::Allow));
        let mut frozen = BTreeSet::from_iter(kept.iter().map(|(_, acl)| acl.principal.clone()));
        wanted.retain(|acl| {
            let is_frozen = !present.contains(acl) && moved.is_frozen(acl, acl.permission == Permission::Deny);
            frozen.extend(is_frozen.then(|| acl.principal.clone()));
            !is_frozen
        });
        for principal in frozen {
            let message =
                "Some ACL changes in the source are not copied, because they affect users of a promoted topic.";
            self.note(NoteKind::Acl, &principal, message.to_owned());
        }
        // Apply the changes that restrict access first, so that access is never too broad if the changes span several
        // log entries.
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
