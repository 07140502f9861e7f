use std::fmt;

use serde::{Deserialize, Serialize};

use crate::Uuid;

macro_rules! uuid_newtype {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub Uuid);

        impl $name {
            /// No id.
            pub const ZERO: $name = $name(Uuid::ZERO);
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}

macro_rules! integer_newtype {
    ($(#[$doc:meta])* $name:ident, $inner:ty) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(&self.0, f)
            }
        }
    };
}
pub(crate) use integer_newtype;

uuid_newtype!(
    /// A topic's id (KIP-516). It is new for every creation, so a topic that is created again under
    /// the same name has another one.
    TopicId
);
uuid_newtype!(
    /// A log directory's id, stored in its `meta.properties` (KIP-858). A wiped disk gets a new
    /// one.
    DirectoryId
);

impl DirectoryId {
    /// Kafka's reserved id for the directory of a lost replica. No broker has it, so other replicas
    /// are elected first.
    pub const LOST: DirectoryId = DirectoryId(Uuid(2_u128.to_be_bytes()));
}

uuid_newtype!(
    /// Random for each start of a broker process, to distinguish two processes with the same
    /// `node.id`.
    IncarnationId
);
integer_newtype!(
    /// A broker's `node.id`.
    BrokerId,
    i32
);
integer_newtype!(
    /// An idempotent or transactional producer's id (KIP-98).
    ProducerId,
    i64
);

impl BrokerId {
    /// No broker: Kafka's value for a missing leader.
    pub const NONE: BrokerId = BrokerId(-1);
}

impl ProducerId {
    /// No producer id: the batch is not idempotent.
    pub const NONE: ProducerId = ProducerId(-1);
}
