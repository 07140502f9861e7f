use raftsman_broker::api::BrokerState;
use raftsman_controller::ControllerMeasures;

use super::page::Page;
use super::table::{PARTITION_BUDGET, PARTITION_BUDGET_USED};

/// A node has one partition budget, even if it has both roles.
pub(super) fn write(page: &mut Page, broker: Option<&BrokerState>, controller: Option<&ControllerMeasures>) {
    let of_broker = broker.map(|broker| {
        let (image, config) = (broker.metadata.load(), &broker.config);
        (
            image.partition_bytes(config.node_id),
            image.partition_budget(config.node_id, broker.services.budgets.node_limits(config)),
        )
    });
    let Some((used, budget)) = of_broker.or(controller.map(|it| (it.partition_bytes, it.partition_budget))) else {
        return;
    };
    page.value(&PARTITION_BUDGET_USED, used);
    if let Some(budget) = budget {
        page.value(&PARTITION_BUDGET, budget);
    }
}
