//! The budgets for client state, and the clients that fill them.

use raftsman_protocol::messages::describe_integrity::DescribedBudget;
use raftsman_types::size;

/// Starts the line about a budget that is rejecting requests.
pub const EXHAUSTED: &str = "Budget exhausted:";

/// Returns a line about a budget of which at least three quarters are used, or whose evicted producers could retry.
pub fn describe(node_id: i32, budget: &DescribedBudget) -> Option<String> {
    // The usage may have fallen since the eviction.
    let is_evicting = budget.is_exceeded && budget.name.as_str() == "producer_ids";
    if !is_evicting && (budget.limit < 0 || budget.used < budget.limit - budget.limit / 4) {
        return None;
    }
    let (what, remedy) = match budget.name.as_str() {
        _ if is_evicting => (
            "producer IDs",
            "Recently active producers were evicted, so their retries can be written twice. Reuse producers",
        ),
        "producer_ids" => ("producer IDs", "Reuse producers"),
        "transactional_ids" => ("transactional IDs", "Reuse transactional IDs"),
        "groups" => ("groups", "Delete unused groups"),
        "offsets" => ("committed offsets", "Delete unused groups"),
        "partitions" => ("partitions", "Delete unused topics"),
        other => (other, "Stop the client"),
    };
    let start = if budget.is_exceeded { EXHAUSTED } else { "Warning:" };
    let (used, limit, setting) = (size(budget.used.unsigned_abs()), size(budget.limit.unsigned_abs()), &budget.setting);
    let client = match budget.principal.is_empty() {
        true => String::new(),
        false => format!(
            " Many were requested by {} at {} with client ID {:?}.",
            budget.principal.escape_debug(),
            budget.client_address.escape_debug(),
            budget.client_id.as_str()
        ),
    };
    Some(format!("{start} {what} on node {node_id} use {used} of {limit}.{client} {remedy}, or raise {setting}"))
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
            assert!(describe(2, &budget).is_some_and(|it| it.starts_with(EXHAUSTED) && it.contains(text)), "{name}");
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
            };
            describe(2, &budget)
        };
        assert_eq!(line(5_999, true), None);
        assert!(line(6_000, false).is_some_and(|line| line.starts_with("Warning: groups on node 2 use 6.0 kB")));
        let expected = "Budget exhausted: groups on node 2 use 8.0 kB of 8.0 kB. Many were requested by User:a\\nOK at \
                        10.0.0.7 with client ID \"\\u{1b}[2J\". Delete unused groups, or raise groups.max.bytes";
        assert_eq!(line(8_000, true).as_deref(), Some(expected));
    }
}
