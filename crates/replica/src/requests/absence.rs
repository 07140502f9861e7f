use crate::{AppendError, DeleteRecordsError, FetchError};

/// Why a replica is not available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    /// It is on other brokers, or on none.
    NotHere,
    Offline,
    Deleted,
}

impl From<Absence> for AppendError {
    fn from(absence: Absence) -> AppendError {
        match absence {
            Absence::NotHere => AppendError::NotLeaderOrFollower,
            Absence::Offline => AppendError::Storage,
            Absence::Deleted => AppendError::UnknownTopicOrPartition,
        }
    }
}

impl From<Absence> for DeleteRecordsError {
    fn from(absence: Absence) -> DeleteRecordsError {
        AppendError::from(absence).into()
    }
}

impl From<Absence> for FetchError {
    fn from(absence: Absence) -> FetchError {
        match absence {
            Absence::NotHere => FetchError::NotLeaderOrFollower,
            Absence::Offline => FetchError::Storage,
            Absence::Deleted => FetchError::UnknownTopicOrPartition,
        }
    }
}
