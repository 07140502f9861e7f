use crate::{ProcessNode, raftsman_binary};

/// Calls that a server might make, but that systemd's `@system-service ~@privileged ~@resources` does not allow.
const FORBIDDEN: [libc::c_long; 10] = [
    libc::SYS_fchown,
    libc::SYS_fchownat,
    libc::SYS_ioprio_set,
    libc::SYS_mbind,
    libc::SYS_mincore,
    libc::SYS_sched_setaffinity,
    libc::SYS_sched_setattr,
    libc::SYS_sched_setscheduler,
    libc::SYS_set_mempolicy,
    libc::SYS_setpriority,
];

impl ProcessNode {
    /// Starts the process with a seccomp filter that kills it for a call that a hardened systemd unit forbids.
    pub fn start_hardened(&mut self) {
        // This may build the program, which must not happen under the filter.
        raftsman_binary();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                filter_this_thread();
                self.start();
            });
        });
    }
}

/// The processes that the thread starts inherit the filter.
fn filter_this_thread() {
    let step = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut program = vec![step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0)];
    for call in FORBIDDEN {
        program.push(step(libc::BPF_JMP | libc::BPF_JEQ, 1, call as u32));
        program.push(step(libc::BPF_RET, 0, libc::SECCOMP_RET_KILL_PROCESS));
    }
    program.push(step(libc::BPF_RET, 0, libc::SECCOMP_RET_ALLOW));
    let filter = libc::sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
    // SAFETY: both calls only read their arguments, and the program outlives them.
    #[expect(unsafe_code, reason = "there is no safe binding of seccomp")]
    let is_installed = unsafe {
        libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
            && libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, 0, &raw const filter) == 0
    };
    assert!(is_installed, "{}", std::io::Error::last_os_error());
}
