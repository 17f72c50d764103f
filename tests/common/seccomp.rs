//! Starts a program under a seccomp filter, as container runtimes do.

use super::Options;

/// Its arguments are the rules, as `CALL:ACTION,...`, and the command. It calls prctl(PR_SET_NO_NEW_PRIVS), and then
/// prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER) with a filter that loads the number of the call, compares it with each rule's, and
/// allows the rest.
const STARTER: &str = "\
import ctypes, os, struct, sys
steps = [(0x20, 0, 0, 0)]
for call, action in (map(int, rule.split(':')) for rule in sys.argv[1].split(',')):
    steps += [(0x15, 0, 1, call), (6, 0, 0, action)]
steps.append((6, 0, 0, 0x7fff0000))
code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
class Filter(ctypes.Structure): _fields_ = [('len', ctypes.c_ushort), ('code', ctypes.c_void_p)]
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == 0
assert prctl(22, 2, ctypes.byref(Filter(len(steps), ctypes.addressof(code)))) == 0
os.execv(sys.argv[2], sys.argv[2:])
";

/// cachestat(2), which the libc crate lacks.
const SYS_CACHESTAT: libc::c_long = 451;

pub const IO_URING: [libc::c_long; 3] = [
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
];

/// In the place of an error: the call kills the process.
pub const KILL: i32 = -1;

impl Options {
    /// Lets these system calls fail with this error. Needs Python.
    pub fn refusing(self, calls: &[libc::c_long], error: i32) -> Options {
        self.filtered(calls.iter().map(|call| (*call, error)))
    }

    /// Refuses what the default profiles of Docker refuse, as far as a server might use it. Those before 25 also lack cachestat.
    pub fn like_docker(self) -> Options {
        let others = [
            SYS_CACHESTAT,
            libc::SYS_get_mempolicy,
            libc::SYS_set_mempolicy,
            libc::SYS_mbind,
            libc::SYS_move_pages,
            libc::SYS_process_madvise,
            libc::SYS_userfaultfd,
            libc::SYS_perf_event_open,
            libc::SYS_bpf,
            libc::SYS_keyctl,
            libc::SYS_unshare,
            libc::SYS_kcmp,
            libc::SYS_pidfd_getfd,
        ];
        let refused = IO_URING
            .into_iter()
            .chain(others)
            .map(|call| (call, libc::EPERM));
        self.filtered(refused.chain([(libc::SYS_clone3, libc::ENOSYS)]))
    }

    fn filtered(self, rules: impl Iterator<Item = (libc::c_long, i32)>) -> Options {
        let rule = |(call, error): (libc::c_long, i32)| match error {
            KILL => format!("{call}:{}", libc::SECCOMP_RET_KILL_PROCESS),
            _ => format!("{call}:{}", libc::SECCOMP_RET_ERRNO | error.cast_unsigned()),
        };
        let rules = Vec::from_iter(rules.map(rule)).join(",");
        self.started_by(&["python3", "-c", STARTER, &rules])
    }
}
