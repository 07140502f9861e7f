use std::collections::BTreeMap;

use raftsman_conditions::Condition;

use super::page::Page;
use super::table::CONDITION;

pub(super) fn write(page: &mut Page, conditions: &[Condition]) {
    let mut counts = BTreeMap::<_, usize>::new();
    for Condition { kind, .. } in conditions {
        *counts.entry((kind.name, kind.severity.name())).or_default() += 1;
    }
    for ((name, severity), count) in counts {
        page.sample(&CONDITION, [name.into(), severity.into()], count);
    }
}
