use raftsman_metadata::{BudgetForecast, BudgetUsage, CoordinatorMemory, ShardBytes};
use raftsman_types::{BrokerId, TopicIdPartition};

use super::ConvertError;
use crate::controller as pb;

impl From<&CoordinatorMemory> for pb::CoordinatorMemory {
    fn from(memory: &CoordinatorMemory) -> Self {
        let budget = |BudgetUsage { used, limit, guaranteed }| pb::BudgetUsage { used, limit, guaranteed };
        let shard = |&(at, bytes): &(TopicIdPartition, ShardBytes)| pb::ShardMemory {
            at: Some(at.into()),
            bytes: bytes.into(),
        };
        pb::CoordinatorMemory {
            budgets: memory.budgets.map(budget).into(),
            shards: memory.shards.iter().map(shard).collect(),
            limits_partitions: memory.limits_partitions,
        }
    }
}

/// Ignores the budgets that a later release has added.
impl TryFrom<&pb::CoordinatorMemory> for CoordinatorMemory {
    type Error = ConvertError;

    fn try_from(memory: &pb::CoordinatorMemory) -> Result<Self, ConvertError> {
        let budgets: [pb::BudgetUsage; 3] = *memory.budgets.first_chunk().ok_or(ConvertError::Missing("budgets"))?;
        let mut shards = Vec::new();
        for shard in &memory.shards {
            let at = TopicIdPartition::try_from(shard.at.as_ref().ok_or(ConvertError::Missing("shards.at"))?)?;
            let bytes: ShardBytes = *shard.bytes.first_chunk().ok_or(ConvertError::Missing("shards.bytes"))?;
            shards.push((at, bytes));
        }
        let budgets =
            budgets.map(|pb::BudgetUsage { used, limit, guaranteed }| BudgetUsage { used, limit, guaranteed });
        Ok(CoordinatorMemory { budgets, shards, limits_partitions: memory.limits_partitions })
    }
}

impl From<&BudgetForecast> for pb::BudgetForecast {
    fn from(&BudgetForecast { budget, stopped, used, limit }: &BudgetForecast) -> Self {
        pb::BudgetForecast { budget: budget as u32, stopped: stopped.0, used, limit }
    }
}

impl From<&pb::BudgetForecast> for BudgetForecast {
    fn from(&pb::BudgetForecast { budget, stopped, used, limit }: &pb::BudgetForecast) -> Self {
        BudgetForecast { budget: budget as usize, stopped: BrokerId(stopped), used, limit }
    }
}
