//! Keys, certificates and their checks, under Kafka's `ssl.*` settings. The crate has no sockets.
