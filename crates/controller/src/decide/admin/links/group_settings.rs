//! Copies the settings of share groups from a cluster link's source cluster.

use raftsman_metadata::{ConfigResource, ConfigResourceType, Link, NoteKind, Operation, Resource};
use raftsman_protocol::messages::alter_link::SourceGroupConfigs;
use raftsman_types::ErrorCode;

use super::change::LinkChange;
use crate::decide::admin::call::Call;
use crate::decide::admin::configs::{self, Alteration, Change, ChangeKind};

impl LinkChange<'_> {
    /// Replaces the group's share settings, with the checks that an AlterConfigs request of the link's owner gets.
    pub fn copy_group_settings(&mut self, source: &SourceGroupConfigs) {
        let name = &*source.group_id;
        if !self.owner_may(Operation::AlterConfigs, Resource::Group(name)) {
            return self.note_denial(name, "AlterConfigs on the group");
        }
        let resource = ConfigResource::group(name);
        let mut settings = self.draft.image().configs.get(&resource).map(|it| (**it).clone()).unwrap_or_default();
        settings.retain(|key, _| !Link::follows_group_setting(key));
        for config in &source.configs {
            settings.insert((&config.key).into(), (&config.value).into());
        }
        let changes =
            settings.iter().map(|(key, value)| Change { key, value: Some(&**value), kind: Some(ChangeKind::Set) });
        let resource_type = ConfigResourceType::Group.code();
        let alteration = Alteration { resource_type, name, changes: changes.collect(), replaces: true };
        let mut checked = configs::alter(&Call { caller: &self.owner(), ..*self.call }, &[alteration], true).response;
        match checked.remove(0) {
            (ErrorCode::None, _) => configs::carry_out(self.call.context, &mut self.draft, &resource, &settings),
            (ErrorCode::TopicAuthorizationFailed, _) => self.note_denial(name, "Write on the dead-letter topic"),
            (_, why) => {
                let message =
                    format!("The group's settings are not valid in this cluster: {}", why.unwrap_or_default());
                self.note(NoteKind::Group, name, message);
            }
        }
    }

    fn note_denial(&mut self, group_id: &str, permission: &str) {
        let owner = &self.link.owner;
        let message = format!("Group settings are not copied: {owner} created the link, and needs {permission} here.");
        self.note(NoteKind::GroupSettings, group_id, message);
    }
}
