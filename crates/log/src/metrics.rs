use raftsman_types::Histogram;

#[derive(Debug, Default)]
pub struct DirectoryMetrics {
    /// How long the flushes of the directory's logs took. Logs that are flushed together count once.
    pub flushes: Histogram,
}
