//! A transactional producer (KIP-98): records for several partitions, and the consumed offsets, are
//! committed atomically.
//!
//! The brokers determine the protocol. With `transaction.version` 2, writing to a partition adds it to the
//! transaction, and each transaction has its own epoch (KIP-890). Earlier versions use AddPartitionsToTxn.
//!
//! Reading order: [`TransactionalProducer`], [`Transaction`], `session`.

mod offsets;
mod options;
mod producer;
mod session;

pub use offsets::GroupMetadata;
pub use options::TransactionOptions;
pub use producer::{Transaction, TransactionalProducer};
