/// The sizes of a node's largest buffers, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBudgets {
    /// The memory that the process may use, if it is known.
    pub limit: Option<usize>,
    /// `queued.max.request.bytes`.
    pub requests: usize,
    /// `queued.max.response.bytes`.
    pub responses: usize,
    /// The capacity of the kernel's receive buffers beyond their initial size.
    pub receive_buffers: usize,
    /// Page cache that zero-copy responses keep the kernel from reclaiming.
    pub pinned_pages: usize,
    pub recent_batches: usize,
    /// The memory for appended batches that have not been written to their segments yet.
    pub pending_appends: usize,
    /// The total flow-control credit (bytes in flight) that all replication streams together may grant, in addition to
    /// each stream's minimum credit.
    pub replication: usize,
    /// `log.cleaner.dedupe.buffer.size`.
    pub compaction: usize,
    /// `remote.cache.bytes`.
    pub remote_cache: usize,
    /// The memory for concurrent uploads to object storage: [`Self::UPLOAD_BYTES`] for each of the
    /// `remote.log.manager.copier.thread.pool.size` uploads.
    pub uploads: usize,
    /// The schema registry accepts no new schemas once the stored ones take this much memory.
    pub schemas: usize,
    /// The memory for responses of the console, the schema registry and the REST proxy that clients have not read yet.
    pub http_responses: usize,
    pub proxy_requests: usize,
}

const MIB: usize = 1 << 20;

impl MemoryBudgets {
    /// The approximate memory of one upload to object storage.
    pub const UPLOAD_BYTES: usize = 32 * MIB;
    pub const MAX_HTTP_RESPONSES: usize = 128 * MIB;
    pub const MAX_PROXY_REQUESTS: usize = 192 * MIB;

    /// The memory that partitions, producer IDs, transactional IDs, groups and offsets share by default. The rest is for
    /// the process, the buffers, the peaks of a restart, and freed memory that the allocator cannot reuse for other state.
    pub fn state_pool(&self) -> usize {
        self.limit.map_or(usize::MAX, |limit| (limit / 16 * 9).saturating_sub(32 * MIB).max(limit / 4))
    }

    /// The default size of a cache of client state that evicts its entries, such as producer IDs and fetch sessions.
    pub fn client_state(&self) -> usize {
        let Some(limit) = self.limit else { return 1024 * MIB };
        let others = MemoryBudgets::within(self.limit).buffers() + limit / 8 + 40 * MIB;
        (limit.saturating_sub(others) / 4).min(limit / 8).max(4 * MIB)
    }

    /// The sum of the buffers that every broker has.
    pub fn buffers(&self) -> usize {
        let logs = [self.recent_batches, self.pending_appends, self.replication, self.compaction];
        // Pinned pages are counted only up to 1/32 of the memory limit, or 4 MiB if that is more. Further pinned pages
        // come out of the page cache, which a node of that size has anyway.
        let pinned_pages = self.pinned_pages.min(self.limit.map_or(usize::MAX, |limit| (limit / 32).max(4 * MIB)));
        let network = [self.requests, self.responses, self.http_responses, self.receive_buffers, pinned_pages];
        network.into_iter().chain(logs).fold(0, usize::saturating_add)
    }

    /// Returns the default budgets for a memory limit. If the limit is at least 512 MiB, the budgets add up to at most
    /// 31/32 of the limit.
    pub fn within(limit: Option<usize>) -> MemoryBudgets {
        let part = |divisor: usize, min_mib: usize, max_mib: usize| {
            limit.map_or(max_mib * MIB, |limit| (limit / divisor).clamp(min_mib * MIB, max_mib * MIB))
        };
        // `recent_batches` and `pending_appends` each get 1/32 of the limit up to 64 MiB, or 1/`divisor` of it up to 1
        // GiB if that is more. The slower growth beyond 64 MiB leaves memory for the page cache.
        let batches = |divisor: usize| part(32, 1, 64).max((limit.unwrap_or(0) / divisor).min(1024 * MIB));
        MemoryBudgets {
            limit,
            requests: (3 * part(16, 1, 512)).clamp(16 * MIB, 512 * MIB),
            responses: part(8, 8, 512),
            receive_buffers: part(32, 4, 4096),
            pinned_pages: part(if limit >= Some(1024 * MIB) { 8 } else { 32 }, 4, 4096),
            recent_batches: batches(512),
            pending_appends: batches(64),
            replication: part(32, 1, 512),
            compaction: part(16, 1, 128).max((limit.unwrap_or(0) / 32).min(2047 * MIB)),
            remote_cache: part(16, 32, 256),
            uploads: part(16, 32, 320) / Self::UPLOAD_BYTES * Self::UPLOAD_BYTES,
            schemas: limit.map_or(usize::MAX, |limit| limit / 8),
            http_responses: part(16, 16, Self::MAX_HTTP_RESPONSES / MIB),
            proxy_requests: part(8, 64, Self::MAX_PROXY_REQUESTS / MIB),
        }
    }
}
