//! Tells a user who was denied how an administrator grants the permission.

use raftsman_types::shell_word;

use super::{Operation, Resource};

/// The lines of the advice. Their commands can be pasted into a shell.
pub fn grant_advice(principal: &str, needs: &[(Operation, Resource<'_>)]) -> Vec<String> {
    let mut by_resource: Vec<(Resource<'_>, Vec<String>)> = Vec::new();
    for (operation, resource) in needs {
        match by_resource.iter_mut().find(|(known, _)| known == resource) {
            Some((_, operations)) => operations.push(format!("{operation:?}")),
            None => by_resource.push((*resource, vec![format!("{operation:?}")])),
        }
    }
    let wanted = by_resource.iter().map(|(resource, operations)| format!("{} on {resource}", operations.join(", ")));
    let wanted = Vec::from_iter(wanted).join(" and ");
    let summary = format!("{principal} needs {wanted}. Unless a DENY applies, an administrator grants that with:");
    let commands = by_resource.iter().map(|(resource, operations)| {
        let name =
            if *resource == Resource::Cluster { String::new() } else { format!(" {}", shell_word(resource.name())) };
        let (operations, flag) = (operations.join(","), resource.resource_type().option());
        format!("  raftsman acls create {} --operation {operations} {flag}{name}", shell_word(principal))
    });
    [summary].into_iter().chain(commands).collect()
}
