//! Object stores as buckets for tiered storage and backups.
