//! Reports the repair after the loss of a broker.

use raftsman_conditions::Condition;
use raftsman_conditions::table::{BROKER_REPAIR, BROKER_REPLACED};
use raftsman_controller::ControllerMetrics;
use raftsman_controller::decide::RepairPhase;

pub(crate) fn conditions(controller: &ControllerMetrics) -> Vec<Condition> {
    let conditions = controller.repairs().into_iter().map(|report| {
        let condition = Condition::new(
            if report.phase == RepairPhase::Complete { &BROKER_REPLACED } else { &BROKER_REPAIR },
            report.message,
        );
        match report.command {
            Some(command) => condition.with_command(&command),
            None => condition,
        }
    });
    conditions.collect()
}
