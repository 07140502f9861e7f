use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

use super::page::Page;
use super::table::{CPU_SECONDS, MAX_FILES, OPEN_FILES, RESIDENT_BYTES, START_TIME};
use crate::platform;

/// Adds what the system says about the process. What it does not say is left out.
pub(super) fn write(page: &mut Page, started: SystemTime) {
    page.value(&START_TIME, started.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs_f64());
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    let cpu = Duration::new(u64::try_from(cpu.tv_sec).unwrap_or(0), u32::try_from(cpu.tv_nsec).unwrap_or(0));
    page.value(&CPU_SECONDS, cpu.as_secs_f64());
    if let Some(resident) = platform::resident_bytes() {
        page.value(&RESIDENT_BYTES, resident);
    }
    if let Ok(open) = std::fs::read_dir(platform::DESCRIPTORS) {
        // One of them is this directory.
        page.value(&OPEN_FILES, open.count().saturating_sub(1));
    }
    if let Some(limit) = getrlimit(Resource::Nofile).current {
        page.value(&MAX_FILES, limit);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_system_says_everything_about_this_process() {
        let mut page = Page::default();
        write(&mut page, SystemTime::now());
        let text = page.finish();
        for metric in [&START_TIME, &CPU_SECONDS, &RESIDENT_BYTES, &OPEN_FILES, &MAX_FILES] {
            let line = text.lines().find(|line| line.starts_with(metric.name));
            let value = line.and_then(|line| line.rsplit(' ').next()?.parse::<f64>().ok());
            assert!(value.is_some_and(|value| value > 0.0), "{} in {text}", metric.name);
        }
    }
}
