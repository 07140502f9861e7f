//! A transactional producer (KIP-98): records for several partitions, and the offsets of what they were made from, count
//! together or not at all.
//!
//! The brokers decide which protocol is spoken. With `transaction.version` 2 a partition joins the transaction by being
//! written to, and each transaction has an epoch of its own (KIP-890). Before, partitions are announced.
//!
//! Reading order: [`TransactionalProducer`], [`Transaction`], `session`.

mod offsets;
mod options;
mod producer;
mod session;

pub use offsets::GroupMetadata;
pub use options::TransactionOptions;
pub use producer::{Transaction, TransactionalProducer};
