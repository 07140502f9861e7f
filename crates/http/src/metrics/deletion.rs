use raftsman_broker::deletion::{Cause, Finding};

use super::page::Page;
use super::table::DELETION_SUSPENDED;

pub(super) fn write(page: &mut Page, findings: &[Finding]) {
    for cause in Cause::ALL {
        let is_suspended = findings.iter().any(|finding| finding.cause == cause);
        page.sample(&DELETION_SUSPENDED, [cause.name().into()], u8::from(is_suspended));
    }
}
