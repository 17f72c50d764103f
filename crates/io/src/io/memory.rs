//! Measures the memory of the process, returns to the system what the allocator has kept, and hides it.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};

// Links mimalloc, even into programs that use another allocator.
use mimalloc as _;

use crate::base::lock;
use crate::io::cgroup;

// SAFETY: these are the declarations in `mimalloc.h`.
unsafe extern "C" {
    fn mi_collect(force: bool);
    fn mi_option_set_default(option: libc::c_int, value: libc::c_long);
}

/// `mi_option_purge_delay`: how long free memory stays resident, in milliseconds.
const PURGE_DELAY: libc::c_int = 15;

/// Keeps free memory for five seconds instead of one, which saves a busy shard most of its page faults. Call this before other
/// threads start.
#[doc(hidden)]
pub fn delay_release() {
    // SAFETY: the function stores one number, which no other thread reads yet.
    unsafe { mi_option_set_default(PURGE_DELAY, 5_000) }
}

/// Returns memory that the current thread has freed to the system. The allocator does this only while the thread is
/// busy, so an idle thread would keep it.
pub fn give_back() {
    // SAFETY: the function may be called at any time, and does not change memory that is in use.
    unsafe { mi_collect(false) }
}

/// The same, including memory that was freed only a moment ago.
#[doc(hidden)]
pub fn give_back_now() {
    // SAFETY: as in `give_back`.
    unsafe { mi_collect(true) }
}

/// Whether the process may get transparent huge pages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HugePages {
    /// Somebody else decides.
    Unmanaged,
    Forbidden,
    Allowed {
        quiet_seconds: u32,
    },
}

static HUGE_PAGES: Mutex<HugePages> = Mutex::new(HugePages::Unmanaged);

/// False if the kernel gives huge pages to no process. Mappings for them would then only add page faults.
static KERNEL_OFFERS_HUGE_PAGES: AtomicBool = AtomicBool::new(false);

/// True in the state `Allowed`, for readers that must not take the lock.
static HAS_HUGE_PAGES: AtomicBool = AtomicBool::new(false);

/// Huge pages are forbidden again after this time without high throughput. That must happen before idle partitions free their
/// records: the kernel would fill the released ranges to make huge pages, and the allocator would not release them again.
const QUIET_SECONDS_MAX: u32 = 3;

/// The bytes that all shards have appended in the current second.
static APPENDED_BYTES: AtomicUsize = AtomicUsize::new(0);

/// With this many, the process gets huge pages although none of its shards has a high throughput.
const HIGH_TOTAL_BYTES: usize = 16 << 20;

impl HugePages {
    fn with_load(self) -> HugePages {
        match self {
            HugePages::Unmanaged => self,
            _ => HugePages::Allowed { quiet_seconds: 0 },
        }
    }

    fn a_second_later(self) -> HugePages {
        match self {
            HugePages::Allowed { quiet_seconds } if quiet_seconds < QUIET_SECONDS_MAX => {
                let quiet_seconds = quiet_seconds + 1;
                HugePages::Allowed { quiet_seconds }
            }
            HugePages::Allowed { .. } => HugePages::Forbidden,
            _ => self,
        }
    }
}

fn change_huge_pages(change: fn(HugePages) -> HugePages) {
    let mut state = lock(&HUGE_PAGES);
    let was_forbidden = *state == HugePages::Forbidden;
    *state = change(*state);
    if was_forbidden != (*state == HugePages::Forbidden) {
        prctl(libc::PR_SET_THP_DISABLE, (!was_forbidden).into());
    }
    let is_allowed = matches!(*state, HugePages::Allowed { .. });
    HAS_HUGE_PAGES.store(is_allowed, Ordering::Relaxed);
}

/// True while a high throughput allows huge pages, if the kernel offers them.
pub(crate) fn has_huge_pages() -> bool {
    HAS_HUGE_PAGES.load(Ordering::Relaxed) && KERNEL_OFFERS_HUGE_PAGES.load(Ordering::Relaxed)
}

/// Reads the kernel's policy from its directory in sysfs. Since Linux 6.8, a policy for one size can override the general one.
fn offers_huge_pages(directory: &Path) -> bool {
    let policy = |name| fs::read_to_string(directory.join(name)).ok();
    let for_size = policy("hugepages-2048kB/enabled").filter(|it| !it.contains("[inherit]"));
    // A sandbox may hide these files, so only an explicit `never` counts.
    !(for_size.or_else(|| policy("enabled"))).is_some_and(|it| it.contains("[never]"))
}

/// Forbids transparent huge pages except during high throughput. The kernel fills the gaps of a heap to make them, which can double
/// the memory of a broker.
#[doc(hidden)]
pub fn spare_huge_pages() {
    let directory = Path::new("/sys/kernel/mm/transparent_hugepage");
    KERNEL_OFFERS_HUGE_PAGES.store(offers_huge_pages(directory), Ordering::Relaxed);
    if has_oversized_huge_pages(directory) {
        prctl(libc::PR_SET_THP_DISABLE, 1);
    }
    // If they are forbidden already, that stays.
    if prctl(libc::PR_GET_THP_DISABLE, 0) == 0 {
        change_huge_pages(|_| HugePages::Forbidden);
    }
}

/// With base pages of 64 KiB, as on some Arm hosts, a huge page has 512 MiB. A single one could exceed the memory limit.
fn has_oversized_huge_pages(directory: &Path) -> bool {
    let size = fs::read_to_string(directory.join("hpage_pmd_size")).unwrap_or_default();
    size.trim().parse().is_ok_and(|it: usize| it > 2 << 20)
}

/// Allows huge pages for a while. Direct writes from small pages reach less throughput.
pub(crate) fn use_huge_pages() {
    change_huge_pages(HugePages::with_load);
}

/// Adds to the throughput of the whole process.
pub(crate) fn count_appends(bytes: usize) {
    let before = APPENDED_BYTES.fetch_add(bytes, Ordering::Relaxed);
    if before < HIGH_TOTAL_BYTES && before + bytes >= HIGH_TOTAL_BYTES {
        use_huge_pages();
    }
}

/// Forbids huge pages again once the throughput has stayed low. One thread calls this once a second.
#[doc(hidden)]
pub fn expire_huge_pages() {
    APPENDED_BYTES.store(0, Ordering::Relaxed);
    change_huge_pages(HugePages::a_second_later);
}

/// Only for options that take one number.
fn prctl(option: libc::c_int, value: libc::c_ulong) -> libc::c_int {
    let unused: libc::c_ulong = 0;
    // SAFETY: the options of this file take no pointers.
    unsafe { libc::prctl(option, value, unused, unused, unused) }
}

/// The memory that the process uses.
#[doc(hidden)]
pub fn resident_bytes() -> Option<u64> {
    bytes_in(Path::new("/proc/self/status"), "VmRSS:")
}

/// The part of it that the kernel cannot reclaim without swap.
#[doc(hidden)]
pub fn anonymous_bytes() -> Option<u64> {
    bytes_in(Path::new("/proc/self/status"), "RssAnon:")
}

/// The memory that the process may use: that of the host, or the lowest limit of its control groups.
#[doc(hidden)]
pub fn allowed_bytes() -> Option<u64> {
    // Read once, so that all shards divide the same figure.
    static ALLOWED: OnceLock<Option<u64>> = OnceLock::new();
    *ALLOWED.get_or_init(current_limit_bytes)
}

/// The size of a cache that may use one part in `divisor` of that memory, and at most `bytes_max`.
#[doc(hidden)]
pub fn cache_bytes(divisor: u64, bytes_max: usize) -> usize {
    allowed_bytes().map_or(bytes_max, |it| bytes_max.min((it / divisor) as usize))
}

/// The memory that the process may use at this moment. A container can be resized while it runs.
#[doc(hidden)]
pub fn current_limit_bytes() -> Option<u64> {
    let host = bytes_in(Path::new("/proc/meminfo"), "MemTotal:");
    let limits = host.into_iter().chain(cgroup::memory_bytes(Path::new("/")));
    limits.min()
}

/// The bytes that an accepted socket may hold before it has sent them, for a process with this memory limit. 2,048 full sockets then
/// use an eighth of it. The range is from one offloaded packet to the kernel's default maximum for a send buffer.
#[doc(hidden)]
pub fn socket_unsent_bytes(limit_bytes: u64) -> u32 {
    (limit_bytes / 8 / 2048).clamp(64 << 10, 4 << 20) as u32
}

/// A figure of the kernel, such as `VmRSS: 12 kB`.
fn bytes_in(file: &Path, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib * 1024)
}

/// Forbids core dumps, also to a program. Other processes of the same user can no longer read this one's memory.
pub fn hide() -> std::io::Result<()> {
    match prctl(libc::PR_SET_DUMPABLE, 0) {
        0 => Ok(()),
        _ => Err(std::io::Error::last_os_error()),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::alloc::{GlobalAlloc, Layout};
    use std::time::{Duration, Instant};

    use mimalloc::MiMalloc;

    use super::*;

    const PAGE: usize = crate::limits::PAGE_BYTES as usize;

    /// Resident memory from mimalloc, which is not the global allocator of these tests.
    pub(crate) struct Block(usize, Layout);

    impl Block {
        pub(crate) fn new(bytes: usize) -> Block {
            // A huge page would make released memory resident again.
            prctl(libc::PR_SET_THP_DISABLE, 1);
            let layout = Layout::from_size_align(bytes, PAGE).unwrap();
            // SAFETY: the size is not zero, and the write stays inside the allocation.
            unsafe {
                let start = MiMalloc.alloc(layout);
                assert!(!start.is_null());
                start.write_bytes(1, bytes);
                Block(start as usize, layout)
            }
        }

        /// Returns the address.
        pub(crate) fn free(self) -> usize {
            // SAFETY: the block came from this allocator with this layout.
            unsafe { MiMalloc.dealloc(self.0 as *mut u8, self.1) };
            self.0
        }
    }

    pub(crate) fn assert_released(addresses: &[usize]) {
        let is_resident = |address: &usize| {
            let mut state = 0_u8;
            // SAFETY: the kernel writes one byte for one page, and does not access the page.
            unsafe { libc::mincore(*address as *mut _, PAGE, &raw mut state) };
            state & 1 == 1
        };
        // Only a thread that has allocated can purge what others have released.
        Block::new(PAGE).free();
        let deadline = Instant::now() + Duration::from_secs(30);
        while addresses.iter().any(is_resident) {
            assert!(Instant::now() < deadline, "freed memory is still resident");
            give_back_now();
            std::thread::sleep(Duration::from_millis(20));
        }
    }

    /// An upgrade of mimalloc could renumber its options. No other option has this default.
    #[test]
    fn the_purge_delay_has_its_number() {
        // SAFETY: this is the declaration in `mimalloc.h`, and the function checks its argument.
        unsafe extern "C" {
            safe fn mi_option_get(option: libc::c_int) -> libc::c_long;
        }
        assert_eq!(mi_option_get(PURGE_DELAY), 1_000);
    }

    /// This depends on `.cargo/config.toml`.
    #[test]
    fn a_large_block_does_not_keep_its_freed_neighbors_resident() {
        let kept = Block::new(128 << 10);
        let others = [128 << 10; 16].map(Block::new);
        assert_released(&others.map(Block::free));
        kept.free();
    }

    #[test]
    fn the_process_uses_a_part_of_what_it_may() {
        assert!(resident_bytes().unwrap() < allowed_bytes().unwrap());
    }

    #[test]
    fn huge_pages_end_after_the_load() {
        let wait =
            |state| (0..QUIET_SECONDS_MAX).fold(state, |it: HugePages, _| it.a_second_later());
        let renewed = wait(wait(HugePages::Forbidden.with_load()).with_load());
        assert!(matches!(renewed, HugePages::Allowed { .. }));
        assert_eq!(renewed.a_second_later(), HugePages::Forbidden);
        assert_eq!(wait(HugePages::Unmanaged.with_load()), HugePages::Unmanaged);
    }

    #[test]
    fn a_kernel_with_the_policy_never_offers_no_huge_pages() {
        let directory = tempfile::tempdir().unwrap();
        let set = |name, text| {
            fs::write(directory.path().join(name), text).unwrap();
            offers_huge_pages(directory.path())
        };
        assert!(offers_huge_pages(directory.path()));
        assert!(set("enabled", "always [madvise] never\n"));
        assert!(!set("enabled", "always madvise [never]\n"));
        fs::create_dir(directory.path().join("hugepages-2048kB")).unwrap();
        let for_size = "hugepages-2048kB/enabled";
        assert!(!set(for_size, "always [inherit] madvise never\n"));
        assert!(set(for_size, "always inherit [madvise] never\n"));
        set("enabled", "always [madvise] never\n");
        assert!(!set(for_size, "always inherit madvise [never]\n"));
    }

    #[test]
    fn huge_pages_of_512_mib_are_too_large() {
        let directory = tempfile::tempdir().unwrap();
        assert!(!has_oversized_huge_pages(directory.path()));
        for (size, expected) in [("2097152\n", false), ("536870912\n", true)] {
            fs::write(directory.path().join("hpage_pmd_size"), size).unwrap();
            assert_eq!(has_oversized_huge_pages(directory.path()), expected);
        }
    }

    #[test]
    fn memory_in_use_stays() {
        let kept = vec![7_u8; 1 << 20];
        drop(vec![1_u8; 8 << 20]);
        give_back();
        assert!(kept.iter().all(|byte| *byte == 7));
    }
}
