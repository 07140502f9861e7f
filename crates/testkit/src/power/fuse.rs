//! Serves a [`Drive`] as a single file over FUSE. A loop device on that file turns cache flushes into `FSYNC` requests.
//! The message layouts are those of protocol 7.31, described in fuse(4).

use std::ffi::CString;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::ptr::null;
use std::sync::{Arc, mpsc};

use parking_lot::Mutex;

use super::Drive;

const FORGET: u32 = 2;
const GETATTR: u32 = 3;
const OPEN: u32 = 14;
const READ: u32 = 15;
const WRITE: u32 = 16;
const FSYNC: u32 = 20;
const INIT: u32 = 26;
const INTERRUPT: u32 = 36;
const BATCH_FORGET: u32 = 42;
/// Keeps the kernel from caching the file.
const FOPEN_DIRECT_IO: u32 = 1;

const REQUEST_HEADER_BYTES: usize = 40;
const WRITE_HEADER_BYTES: usize = 40;
const RESPONSE_HEADER_BYTES: usize = 16;
const MAX_WRITE_BYTES: usize = 128 << 10;

/// Mounts the drive on a new file. A thread serves it until it is unmounted and no longer used.
pub(super) fn mount(drive: Arc<Mutex<Drive>>, path: &Path) -> io::Result<()> {
    File::create_new(path)?;
    let path = CString::new(path.as_os_str().as_bytes())?;
    let (sender, mounted) = mpsc::channel();
    std::thread::Builder::new().name("drive".to_owned()).spawn(move || match connect_isolated(&path) {
        Ok(connection) => {
            sender.send(Ok(())).expect("the caller waits");
            serve(&drive, connection).expect("the FUSE connection works");
        }
        Err(error) => sender.send(Err(error)).expect("the caller waits"),
    })?;
    mounted.recv().map_err(io::Error::other)?
}

/// Mounts the file, and isolates this thread so that its death always closes the connection.
///
/// Disk I/O cannot be interrupted, and fails only when the connection is closed. If the thread shared its descriptors,
/// another thread that waits for the disk would keep the connection open, and a killed test would never exit. If it
/// shared its mounts, it could be the last in a killed container, and would wait for itself while unmounting the disk.
#[expect(unsafe_code, reason = "there are no safe bindings of these calls")]
fn connect_isolated(path: &CString) -> io::Result<File> {
    let check = |result| if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) };
    // SAFETY: this closes only the thread's own copies of the descriptors, and the thread uses none of them.
    check(unsafe { libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_UNSHARE) } as i32)?;
    let connection = File::options().read(true).write(true).open("/dev/fuse")?;
    let options = format!("fd={},rootmode=100600,user_id=0,group_id=0,allow_other", connection.as_raw_fd());
    let options = CString::new(options)?;
    // SAFETY: each pointer is a C string that outlives the call, or null where the call ignores it.
    unsafe {
        check(libc::mount(c"drive".as_ptr(), path.as_ptr(), c"fuse".as_ptr(), 0, options.as_ptr().cast()))?;
        check(libc::unshare(libc::CLONE_NEWNS))?;
        // The copies must be private before they are detached, or the originals would be unmounted too.
        check(libc::mount(null(), c"/".as_ptr(), null(), libc::MS_REC | libc::MS_PRIVATE, null()))?;
        check(libc::umount2(c"/".as_ptr(), libc::MNT_DETACH))?;
    }
    Ok(connection)
}

fn serve(drive: &Mutex<Drive>, mut connection: File) -> io::Result<()> {
    let mut buffer = vec![0; REQUEST_HEADER_BYTES + WRITE_HEADER_BYTES + MAX_WRITE_BYTES];
    loop {
        let served = connection.read(&mut buffer).and_then(|length| match respond(drive, &buffer[..length]) {
            Some(response) => connection.write_all(&response),
            None => Ok(()),
        });
        match served.as_ref().err().and_then(io::Error::raw_os_error) {
            // The file was unmounted.
            Some(libc::ENODEV | libc::ECONNABORTED) => return Ok(()),
            // The read was interrupted, or the request was withdrawn.
            Some(libc::EINTR | libc::ENOENT) => {}
            _ => served?,
        }
    }
}

fn respond(drive: &Mutex<Drive>, request: &[u8]) -> Option<Vec<u8>> {
    let opcode = u32::from_ne_bytes(field(request, 4));
    let request_id: [u8; 8] = field(request, 8);
    if matches!(opcode, FORGET | BATCH_FORGET | INTERRUPT) {
        return None;
    }
    let (status, body) = match execute(&mut drive.lock(), opcode, &request[REQUEST_HEADER_BYTES..]) {
        Ok(body) => (0, body),
        Err(error) => (-error.raw_os_error().unwrap_or(libc::EIO), Vec::new()),
    };
    let length = (RESPONSE_HEADER_BYTES + body.len()) as u32;
    Some([&length.to_ne_bytes()[..], &status.to_ne_bytes(), &request_id, &body].concat())
}

fn execute(drive: &mut Drive, opcode: u32, body: &[u8]) -> io::Result<Vec<u8>> {
    let position = || u64::from_ne_bytes(field(body, 8)) as usize;
    let length = || u32::from_ne_bytes(field(body, 16));
    Ok(match opcode {
        // fuse_init_out: major, minor, max_write.
        INIT => structure(64, &[(0, 7), (4, 31), (20, MAX_WRITE_BYTES as u32)]),
        GETATTR => {
            // fuse_attr_out: mode, nlink, and then size.
            let mut attributes = structure(104, &[(76, libc::S_IFREG | 0o600), (80, 1)]);
            attributes[24..32].copy_from_slice(&(drive.size_bytes() as u64).to_ne_bytes());
            attributes
        }
        // fuse_open_out: open_flags.
        OPEN => structure(16, &[(8, FOPEN_DIRECT_IO)]),
        READ => drive.read(position(), length() as usize),
        WRITE => {
            drive.write(position(), &body[WRITE_HEADER_BYTES..])?;
            // fuse_write_out: size.
            structure(8, &[(0, length())])
        }
        FSYNC => {
            drive.flush();
            Vec::new()
        }
        _ => return Err(io::Error::from_raw_os_error(libc::ENOSYS)),
    })
}

fn field<const N: usize>(message: &[u8], offset: usize) -> [u8; N] {
    *message[offset..].first_chunk().expect("the kernel sends complete requests")
}

/// A C structure that is zero except for the fields at these offsets.
fn structure(size_bytes: usize, fields: &[(usize, u32)]) -> Vec<u8> {
    let mut bytes = vec![0; size_bytes];
    for (offset, value) in fields {
        bytes[*offset..offset + 4].copy_from_slice(&value.to_ne_bytes());
    }
    bytes
}
