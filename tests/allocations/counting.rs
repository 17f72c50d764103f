//! An allocator that counts the allocations of shards.

use std::alloc::{GlobalAlloc, Layout, System};
use std::backtrace::Backtrace;
use std::cell::Cell;
use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

static COUNT: AtomicUsize = AtomicUsize::new(0);
static TRACES: AtomicBool = AtomicBool::new(false);
static BACKTRACES: Mutex<Vec<Backtrace>> = Mutex::new(Vec::new());

thread_local! {
    /// Capturing a backtrace allocates, too.
    static IS_TRACING: Cell<bool> = const { Cell::new(false) };
}

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

// SAFETY: the system's allocator does the work. The default `realloc` calls these methods.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if is_shard() && !IS_TRACING.replace(true) {
            COUNT.fetch_add(1, Relaxed);
            if TRACES.load(Relaxed) {
                BACKTRACES.lock().unwrap().push(Backtrace::force_capture());
            }
            IS_TRACING.set(false);
        }
        // SAFETY: the caller has the same obligations.
        unsafe { System.alloc(layout) }
    }

    // SAFETY: the caller has the same obligations.
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe { System.dealloc(block, layout) }
    }
}

fn is_shard() -> bool {
    let mut name = [0u8; 16];
    // SAFETY: the kernel writes at most 16 bytes.
    unsafe { libc::prctl(libc::PR_GET_NAME, name.as_mut_ptr()) };
    let number = name.strip_prefix(b"shard-");
    number.is_some_and(|it| it.iter().all(|byte| byte.is_ascii_digit() || *byte == 0))
}

pub(crate) fn count_with_result<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let before = COUNT.load(Relaxed);
    (work(), COUNT.load(Relaxed) - before)
}

pub(crate) fn count(work: impl FnOnce()) -> usize {
    count_with_result(work).1
}

/// Lists which of Ringlog's functions allocate during this work.
pub(crate) fn backtraces(work: impl FnOnce()) -> String {
    TRACES.store(true, Relaxed);
    work();
    TRACES.store(false, Relaxed);
    let backtraces = std::mem::take(&mut *BACKTRACES.lock().unwrap());
    let mut lines = Vec::new();
    for backtrace in backtraces {
        let text = backtrace.to_string();
        let functions = text
            .lines()
            .filter_map(|line| Some(line.split_once(": ")?.1));
        let own = functions
            .filter(|it| it.contains("ringlog") && !it.contains("closure"))
            .take(5);
        lines.push(Vec::from_iter(own).join(" < "));
    }
    lines.join("\n")
}
