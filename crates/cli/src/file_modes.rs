//! The permissions of the files that a node creates.

use rustix::fs::Mode;
use rustix::process::umask;

/// Denies other users all access to the files and directories that this process creates from now on. Unlike a mode in
/// each call, the umask also covers what libraries create, such as the objects of a backup in a directory.
pub fn deny_others() {
    let inherited = umask(Mode::RWXG | Mode::RWXO);
    umask(inherited | Mode::RWXO);
}
