use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::integer_newtype;

integer_newtype!(
    /// Incremented with every new leader of a partition (KIP-101). Each record batch has it.
    LeaderEpoch,
    i32
);
integer_newtype!(
    /// Incremented with every change of a partition's record. AlterPartition compares it (KIP-497).
    PartitionEpoch,
    i32
);
integer_newtype!(
    /// The version of the metadata image at which a broker registered (KIP-631). A restarted broker gets a higher
    /// epoch.
    BrokerEpoch,
    i64
);
integer_newtype!(
    /// Fences earlier instances of the same producer (KIP-98).
    ProducerEpoch,
    i16
);

impl LeaderEpoch {
    /// Unknown: sent by clients that do not check the epoch.
    pub const NONE: LeaderEpoch = LeaderEpoch(-1);

    pub fn next(self) -> LeaderEpoch {
        LeaderEpoch(self.0 + 1)
    }
}

impl PartitionEpoch {
    pub fn next(self) -> PartitionEpoch {
        PartitionEpoch(self.0 + 1)
    }
}

impl BrokerEpoch {
    /// Unknown: the sender does not have its epoch yet.
    pub const NONE: BrokerEpoch = BrokerEpoch(-1);
}

impl ProducerEpoch {
    /// No epoch: the batch is not idempotent.
    pub const NONE: ProducerEpoch = ProducerEpoch(-1);
}
