#![expect(unsafe_code, reason = "the features of rustix that are used have no bindings of these calls")]

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, PipeReader};
use std::mem::MaybeUninit;
use std::ops::Range;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::ptr;

use raftsman_records::PinnedPages;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::fs::{AtFlags, StatxFlags};
use rustix::io::Errno;

use super::{FileEvent, PageCache};

/// The `f_type` values of ext4 and XFS, the file systems that support zero-copy reads. Both read the disk on the
/// calling thread, which `blocks_read` relies on. Both also invalidate cached pages on a direct write, which
/// `detach_page` relies on.
const SUPPORTED: [u32; 2] = [0xef53, 0x5846_5342];
/// The default of `fs.pipe-user-pages-soft`.
const DEFAULT_PIPE_PAGES: usize = 16_384;

#[derive(Debug)]
pub(super) struct LinuxPageCache {
    events: OwnedFd,
    page_bytes: usize,
}

impl LinuxPageCache {
    pub(super) fn new() -> io::Result<LinuxPageCache> {
        if !fs::exists("/proc/self/io")? {
            return Err(io::Error::other("/proc/self/io is missing, so the kernel may not count disk reads"));
        }
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)
            .map_err(|error| io::Error::other(format!("{error}; check fs.inotify.max_user_instances")))?;
        // SAFETY: the call takes no pointers.
        let page_bytes = checked(unsafe { libc::sysconf(libc::_SC_PAGESIZE) })?;
        Ok(LinuxPageCache { events, page_bytes })
    }
}

impl PageCache for LinuxPageCache {
    fn page_bytes(&self) -> u64 {
        self.page_bytes as u64
    }

    /// Returns half of `fs.pipe-user-pages-soft`, in bytes. The other half is left free, because once a user reaches
    /// the limit, the kernel gives all of that user's processes only tiny pipes.
    fn pipe_allowance_bytes(&self) -> usize {
        let limit = fs::read_to_string("/proc/sys/fs/pipe-user-pages-soft").unwrap_or_default();
        match limit.trim().parse().unwrap_or(DEFAULT_PIPE_PAGES) {
            0 => usize::MAX,
            pages => (pages / 2).saturating_mul(self.page_bytes),
        }
    }

    fn check_support(&self, file: &File) -> io::Result<()> {
        if !u32::try_from(rustix::fs::fstatfs(file)?.f_type).is_ok_and(|kind| SUPPORTED.contains(&kind)) {
            return Err(io::Error::other("the file system is neither ext4 nor XFS"));
        }
        let status = rustix::fs::statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::UID | StatxFlags::DIOALIGN)?;
        let knows_alignment = status.stx_mask & StatxFlags::DIOALIGN.bits() != 0;
        if knows_alignment && !(1..=self.page_bytes).contains(&(status.stx_dio_offset_align as usize)) {
            return Err(io::Error::other("the file does not support direct I/O"));
        }
        // For another user's file, `mincore` may report all pages as cached.
        if status.stx_uid != rustix::process::geteuid().as_raw() {
            return Err(io::Error::other("the file belongs to another user"));
        }
        Ok(())
    }

    fn watch(&self, file: &File) -> io::Result<i32> {
        Ok(inotify::add_watch(&self.events, path_of(file), WatchFlags::OPEN | WatchFlags::CLOSE)?)
    }

    fn unwatch(&self, id: i32) -> io::Result<()> {
        Ok(inotify::remove_watch(&self.events, id)?)
    }

    fn take_events(&self, visit: &mut dyn FnMut(i32, FileEvent)) -> io::Result<()> {
        let mut buffer = [MaybeUninit::uninit(); 1024];
        let mut reader = inotify::Reader::new(&self.events, &mut buffer);
        let mut outcome = Ok(());
        loop {
            match reader.next() {
                Ok(event) if event.events().contains(ReadFlags::QUEUE_OVERFLOW) => {
                    outcome = Err(Errno::OVERFLOW.into())
                }
                Ok(event) if event.events().contains(ReadFlags::OPEN) => visit(event.wd(), FileEvent::Opened),
                Ok(event) => visit(event.wd(), FileEvent::Closed),
                Err(Errno::AGAIN) => return outcome,
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn blocks_read(&self) -> Option<u64> {
        let mut usage = MaybeUninit::<libc::rusage>::zeroed();
        // SAFETY: the call writes one `rusage`, which consists of integers and is already initialized.
        let (result, usage) =
            unsafe { (libc::getrusage(libc::RUSAGE_THREAD, usage.as_mut_ptr()), usage.assume_init()) };
        (result == 0).then_some(usage.ru_inblock as u64)
    }

    fn readahead_bytes(&self, file: &File) -> Option<u64> {
        let device = file.metadata().ok()?.dev();
        let directory = format!("/sys/dev/block/{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
        // If the device is a disk partition, `read_ahead_kb` is in the directory of its parent device.
        let read = |parent| fs::read_to_string(format!("{directory}/{parent}/bdi/read_ahead_kb")).ok();
        read(".").or_else(|| read(".."))?.trim().parse::<u64>().ok()?.checked_mul(1024)
    }

    /// Checks whether `range` is in the page cache, by calling `mincore` on a temporary mapping. `cachestat` would need
    /// no mapping, but it also counts pages that are still being read from disk.
    fn is_resident(&self, file: &File, range: Range<u64>) -> io::Result<bool> {
        let start = range.start - range.start % self.page_bytes();
        let length = (range.end - start) as usize;
        let mut pages = vec![0; length.div_ceil(self.page_bytes)];
        let offset = start as libc::off_t;
        // SAFETY: the mapping is new, never accessed, and removed again. `pages` has a byte for each of its pages.
        unsafe {
            let mapping =
                libc::mmap(ptr::null_mut(), length, libc::PROT_NONE, libc::MAP_SHARED, file.as_raw_fd(), offset);
            if mapping == libc::MAP_FAILED {
                return Err(io::Error::last_os_error());
            }
            let queried = checked(libc::mincore(mapping, length, pages.as_mut_ptr()));
            checked(libc::munmap(mapping, length)).and(queried)?;
        }
        Ok(pages.iter().all(|page| page & 1 == 1))
    }

    fn pin(&self, file: &File, range: Range<u64>, capacity: usize) -> io::Result<Box<dyn PinnedPages>> {
        let (reader, writer) = io::pipe()?;
        // SAFETY: the call takes no pointers, and the descriptor is open as long as `writer`.
        checked(unsafe { libc::fcntl(writer.as_raw_fd(), libc::F_SETPIPE_SZ, capacity as libc::c_int) })?;
        let length = (range.end - range.start) as usize;
        if splice(file.as_fd(), Some(&mut range.start.cast_signed()), writer.as_fd(), length)? < length {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        Ok(Box::new(Pipe(reader)))
    }

    /// Rewrites the page with its current content using direct I/O, which removes the page's whole folio from the page
    /// cache. `POSIX_FADV_DONTNEED` would skip a folio that a pipe or socket references.
    fn detach_page(&self, file: &File, position: u64) -> io::Result<()> {
        let length = file.metadata()?.len();
        if position == 0 || position >= length {
            return Ok(());
        }
        let start = position - position % self.page_bytes();
        let filled = (length - start).min(self.page_bytes()) as usize;
        let mut memory = vec![0; 2 * self.page_bytes];
        let padding = memory.as_ptr().addr().wrapping_neg() % self.page_bytes;
        let page = &mut memory[padding..padding + self.page_bytes];
        file.read_exact_at(&mut page[..filled], start)?;
        OpenOptions::new().write(true).custom_flags(libc::O_DIRECT).open(path_of(file))?.write_all_at(page, start)?;
        if filled < self.page_bytes { file.set_len(length) } else { Ok(()) }
    }
}

#[derive(Debug)]
struct Pipe(PipeReader);

impl PinnedPages for Pipe {
    fn send(&self, socket: BorrowedFd<'_>, length: usize) -> io::Result<usize> {
        loop {
            match splice(self.0.as_fd(), None, socket, length) {
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                sent => return sent,
            }
        }
    }
}

fn splice(from: BorrowedFd<'_>, position: Option<&mut i64>, to: BorrowedFd<'_>, length: usize) -> io::Result<usize> {
    let position = position.map_or(ptr::null_mut(), ptr::from_mut);
    let flags = libc::SPLICE_F_NONBLOCK;
    // SAFETY: both descriptors are open, and `position` is null or comes from an exclusive reference.
    checked(unsafe { libc::splice(from.as_raw_fd(), position, to.as_raw_fd(), ptr::null_mut(), length, flags) })
}

/// Returns the file's `/proc/self/fd` path, which needs no lookup on the file's disk and stays valid after a rename.
fn path_of(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

/// Converts the result of a call that returns a negative number on failure.
fn checked(result: impl TryInto<usize>) -> io::Result<usize> {
    result.try_into().map_err(|_| io::Error::last_os_error())
}
