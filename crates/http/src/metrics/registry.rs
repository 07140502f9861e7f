//! The schema registry, on brokers that follow `_schemas`.

use raftsman_broker::schemas::{RegistryMetrics, SchemaService};

use super::page::Page;
use super::table::{REGISTRY_AVAILABLE, REGISTRY_OFFSET, REGISTRY_REQUESTS, REGISTRY_SUBJECTS, REGISTRY_VERSIONS};

pub(super) fn write(page: &mut Page, service: &SchemaService) {
    let Some(RegistryMetrics { is_available, copy, responses }) = service.metrics() else { return };
    page.value(&REGISTRY_AVAILABLE, u8::from(is_available));
    page.value(&REGISTRY_OFFSET, copy.next_offset());
    page.value(&REGISTRY_SUBJECTS, copy.subject_count());
    page.value(&REGISTRY_VERSIONS, copy.version_count());
    for (status, count) in responses {
        page.sample(&REGISTRY_REQUESTS, [status.to_string().as_str().into()], count);
    }
}
