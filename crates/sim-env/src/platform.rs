//! What depends on the operating system.

use std::path::Path;

/// A directory in which syncs cost nothing, if there is one.
pub(crate) fn memory_directory() -> Option<&'static Path> {
    Some(Path::new("/dev/shm")).filter(|path| path.is_dir())
}

/// Seeds the keys of `std`'s `HashMap`, and thereby its order of iteration. `std` lets a program replace this function.
/// On other systems, runs do not repeat exactly.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "replaces a function of the C library")]
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: libc::c_uint) -> isize {
    let Some(simulation) = raftsman_env::simulation::current() else {
        // SAFETY: the arguments are those of the system call.
        return unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) } as isize;
    };
    for index in 0..length {
        // SAFETY: the caller provides `length` writable bytes.
        unsafe { buffer.add(index).write(simulation.random() as u8) };
    }
    length as isize
}
