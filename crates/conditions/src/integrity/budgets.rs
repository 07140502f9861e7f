//! The budgets for client state, and the clients that fill them.

use raftsman_protocol::messages::describe_integrity::DescribedBudget;
use raftsman_types::size;

use crate::Condition;
use crate::table::{BUDGET_EXHAUSTED, BUDGET_FILLING};

fn is_nearly_full(used: i64, limit: i64) -> bool {
    limit >= 0 && used >= limit - limit / 4
}

/// What a budget covers, and how to free it.
fn contents_and_remedy(name: &str) -> (&str, &'static str) {
    match name {
        "producer_ids" => ("producer IDs", "Reuse producers"),
        "transactional_ids" => ("transactional IDs", "Reuse transactional IDs, lower transactional.id.expiration.ms"),
        "groups" => ("groups", "Delete unused groups, lower offsets.retention.minutes"),
        "offsets" => ("committed offsets", "Delete unused groups, lower offsets.retention.minutes"),
        "partitions" => ("partitions", "Delete unused topics"),
        other => (other, "Stop the client"),
    }
}

/// Returns a condition about a budget of which at least three quarters are used, now or after one failure, or whose evicted
/// producers could retry. `all` has the node's budgets.
pub(super) fn describe(node_id: i32, budget: &DescribedBudget, all: &[DescribedBudget]) -> Option<Condition> {
    // The usage may have fallen since the eviction.
    let is_evicting = budget.is_exceeded && budget.name.as_str() == "producer_ids";
    let is_full = is_evicting || is_nearly_full(budget.used, budget.limit);
    let is_full_later = budget.used_after > 0 && is_nearly_full(budget.used_after, budget.limit_after);
    if !is_full && !is_full_later {
        return None;
    }
    let share = |used: i64, limit: i64| format!("{} of {}", size(used.unsigned_abs()), size(limit.unsigned_abs()));
    let mut usage = share(budget.used, budget.limit);
    if is_full_later {
        let (after, stopped) = (share(budget.used_after, budget.limit_after), budget.stopped_node);
        usage += &format!(". Without node {stopped}, they would use {after}");
    }
    let cause = all.iter().find(|other| other.name == budget.filled_by).unwrap_or(budget);
    let (filler, mut remedy) = contents_and_remedy(&cause.name);
    if cause.name != budget.name {
        usage += &format!(". The {filler} take {} of the same memory", size(cause.used.unsigned_abs()));
    }
    if is_evicting {
        remedy = "Recently active producers were evicted, so their retries can be written twice. Reuse producers";
    }
    let kind = if budget.is_exceeded && is_full { &BUDGET_EXHAUSTED } else { &BUDGET_FILLING };
    let (what, setting) = (contents_and_remedy(&budget.name).0, &budget.setting);
    let client = match cause.principal.is_empty() {
        true => String::new(),
        false => format!(
            " Many were requested by {} at {} with client ID {:?}.",
            cause.principal.escape_debug(),
            cause.client_address.escape_debug(),
            cause.client_id.as_str()
        ),
    };
    let message = format!("{what} on node {node_id} use {usage}.{client} {remedy}, or raise {setting}");
    Some(Condition { setting: Some(setting.to_string()), ..Condition::new(kind, message) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evictions_and_a_budget_of_zero_are_reported() {
        for (name, used, limit, text) in
            [("producer_ids", 1, 100, "written twice"), ("groups", 0, 0, "groups on node 2")]
        {
            let budget = DescribedBudget { name: name.into(), used, limit, is_exceeded: true, ..Default::default() };
            assert!(
                describe(2, &budget, &[]).is_some_and(|it| it.kind == &BUDGET_EXHAUSTED && it.message.contains(text)),
                "{name}"
            );
        }
    }

    #[test]
    fn a_full_budget_names_its_setting_and_its_escaped_client() {
        let line = |used, is_exceeded| {
            let budget = DescribedBudget {
                name: "groups".into(),
                setting: "groups.max.bytes".into(),
                used,
                limit: 8_000,
                is_exceeded,
                principal: "User:a\nOK".into(),
                client_id: "\x1b[2J".into(),
                client_address: "10.0.0.7".into(),
                ..Default::default()
            };
            describe(2, &budget, &[]).map(|it| format!("{}: {}", it.kind.line.label(), it.message))
        };
        assert_eq!(line(5_999, true), None);
        assert!(line(6_000, false).is_some_and(|line| line.starts_with("Warning: groups on node 2 use 6.0 kB")));
        let expected = "Budget exhausted: groups on node 2 use 8.0 kB of 8.0 kB. Many were requested by User:a\\nOK at \
                        10.0.0.7 with client ID \"\\u{1b}[2J\". Delete unused groups, lower \
                        offsets.retention.minutes, or raise groups.max.bytes";
        assert_eq!(line(8_000, true).as_deref(), Some(expected));
    }

    #[test]
    fn the_client_and_remedy_are_those_of_the_state_that_fills_the_memory() {
        let budget = |name: &'static str, used, user: &'static str| DescribedBudget {
            name: name.into(),
            used,
            limit: used,
            principal: user.into(),
            ..Default::default()
        };
        let groups = DescribedBudget { filled_by: "transactional_ids".into(), ..budget("groups", 10, "User:shop") };
        let line = describe(2, &groups, &[budget("transactional_ids", 9_000, "User:flink")]).unwrap().message;
        for part in ["transactional IDs take 9.0 kB", "User:flink", "lower transactional.id.expiration.ms"] {
            assert!(line.contains(part), "{line}");
        }
    }
}
