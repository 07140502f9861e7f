//! This broker's known corruption, its quarantined data, its last scrub, and the state of its budgets.

use std::cmp::Reverse;
use std::time::Duration;

use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_integrity::{
    DescribeIntegrityResponse, DescribedBudget, DescribedCorruption,
};
use raftsman_replica_manager::Corruption;
use raftsman_settings::node::PARTITIONS_MAX_BYTES;

use crate::api::BrokerState;
use crate::budgets::ClientName;

/// The maximum length of each list. The `*_count` fields include the omitted entries.
const MAX_LISTED: usize = 100;

/// Names only the topics for which `is_visible` holds.
pub(crate) fn describe(state: &BrokerState, is_visible: &dyn Fn(&str) -> bool) -> DescribeIntegrityResponse {
    let mut status = state.replicas.integrity_status();
    let scrub = state.replicas.scrub_status();
    status.findings.sort_by_key(|finding| Reverse(finding.is_unrecoverable));
    let ages: Option<Vec<Duration>> = scrub.directories.iter().map(|directory| directory.age).collect();
    let millis = |duration: Option<Duration>| duration.map_or(-1, |duration| duration.as_millis() as i64);
    let corrupt = status.findings.iter().take(MAX_LISTED);
    let quarantined = status.quarantine.iter().filter(|entry| is_visible(&entry.topic)).take(MAX_LISTED);
    DescribeIntegrityResponse {
        node_id: state.config.node_id.0,
        scrub_interval_ms: millis(scrub.interval),
        last_scrub_age_ms: millis(ages.and_then(|ages| ages.into_iter().max())),
        is_scrub_overdue: scrub.directories.iter().any(|directory| directory.is_overdue),
        found_count: status.found as i64,
        repaired_count: status.repaired as i64,
        corrupt_count: status.findings.len() as i32,
        corrupt_ranges: corrupt.map(|finding| describe_range(finding, is_visible(&finding.topic))).collect(),
        quarantined_count: status.quarantine.len() as i32,
        quarantined_bytes: status.quarantine.iter().map(|entry| entry.bytes as i64).sum(),
        quarantined_paths: quarantined.map(|entry| entry.path.display().to_string().into()).collect(),
        budgets: describe_budgets(state),
        ..Default::default()
    }
}

fn describe_budgets(state: &BrokerState) -> Vec<DescribedBudget> {
    let budgets = &state.services.budgets;
    let requested_by = |client: Option<ClientName>| {
        client.map_or_else(DescribedBudget::default, |client| DescribedBudget {
            principal: client.principal.to_string().into(),
            client_id: client.client_id.into(),
            client_address: client.address.into(),
            ..Default::default()
        })
    };
    let memory = budgets.status().into_iter().map(|status| DescribedBudget {
        name: status.name.into(),
        setting: status.setting.into(),
        used: status.used as i64,
        limit: i64::try_from(status.limit).unwrap_or(i64::MAX),
        is_exceeded: status.is_exceeded,
        filled_by: status.filled_by.map_or("", |kind| kind.name).into(),
        stopped_node: status.forecast.map_or(0, |it| it.stopped.0),
        used_after: status.forecast.map_or(0, |it| it.used as i64),
        limit_after: status.forecast.map_or(0, |it| i64::try_from(it.limit).unwrap_or(i64::MAX)),
        ..requested_by(status.client)
    });
    let (image, config) = (state.metadata.load(), &state.config);
    let used = image.partition_bytes(config.node_id);
    let partitions = image.partition_budget(config.node_id, budgets.node_limits(config)).map(|limit| DescribedBudget {
        name: "partitions".into(),
        setting: PARTITIONS_MAX_BYTES.name().into(),
        used: used as i64,
        limit: i64::try_from(limit).unwrap_or(i64::MAX),
        is_exceeded: budgets.were_partitions_rejected(),
        filled_by: budgets.partitions_filled_by().map_or("", |kind| kind.name).into(),
        ..requested_by(budgets.top_partition_creator(&image))
    });
    memory.chain(partitions).collect()
}

fn describe_range(finding: &Corruption, is_visible: bool) -> DescribedCorruption {
    let (start_offset, end_offset) = finding.offsets.as_ref().map_or((-1, -1), |offsets| (offsets.start, offsets.end));
    DescribedCorruption {
        topic: Str::copy_from(if is_visible { &finding.topic } else { "(hidden)" }),
        partition: finding.at.partition,
        start_offset,
        end_offset,
        is_unrecoverable: finding.is_unrecoverable,
        message: Str::copy_from(if is_visible { &finding.message } else { "you may not describe this topic" }),
        ends_with_command: is_visible && finding.ends_with_command,
    }
}
