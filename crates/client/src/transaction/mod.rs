//! A transactional producer (KIP-98): records for several partitions, and the consumed offsets, are
//! committed atomically.
//!
//! The brokers decide which protocol is spoken. With `transaction.version` 2 a partition joins the
//! transaction by being written to, and each transaction has an epoch of its own (KIP-890). Earlier
//! versions use AddPartitionsToTxn.
//!
//! Reading order: [`TransactionalProducer`], [`Transaction`], `session`.

mod offsets;
mod options;
mod producer;
mod session;

pub use offsets::GroupMetadata;
pub use options::TransactionOptions;
pub use producer::{Transaction, TransactionalProducer};
