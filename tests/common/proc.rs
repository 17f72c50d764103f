//! Reads memory, CPU time and open files of a process from /proc.

use std::fs;

/// Resident memory in KiB.
pub fn rss_kib(pid: u32) -> u64 {
    status_kib(pid, "VmRSS:")
}

/// The part of it that is no page of a file, such as the program's.
pub fn anonymous_kib(pid: u32) -> u64 {
    status_kib(pid, "RssAnon:")
}

/// The highest resident memory so far, in KiB.
pub fn peak_kib(pid: u32) -> u64 {
    status_kib(pid, "VmHWM:")
}

fn status_kib(pid: u32, name: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("the process is alive");
    let line = status
        .lines()
        .find(|line| line.starts_with(name))
        .expect("a memory line");
    line.split_whitespace()
        .nth(1)
        .and_then(|kib| kib.parse().ok())
        .expect("a number of KiB")
}

/// The CPU time of all threads so far, user and system, in milliseconds.
pub fn cpu_ms(pid: u32) -> u64 {
    cpu_ms_in(&fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process is alive"))
}

/// The same for the threads with this name.
pub fn thread_cpu_ms(pid: u32, name: &str) -> u64 {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("the process is alive");
    let stats = threads.filter_map(|it| fs::read_to_string(it.ok()?.path().join("stat")).ok());
    let named = stats.filter(|it| it.contains(&format!("({name})")));
    let times = named.map(|it| cpu_ms_in(&it)).reduce(|a, b| a + b);
    times.expect("a thread with that name")
}

/// The ids of the threads with this name.
pub fn thread_ids(pid: u32, name: &str) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).expect("the process is alive");
    let is_named = |it: &fs::DirEntry| {
        fs::read_to_string(it.path().join("comm")).is_ok_and(|it| it.trim() == name)
    };
    let named = threads.flatten().filter(is_named);
    named
        .filter_map(|it| it.file_name().to_str()?.parse().ok())
        .collect()
}

/// The number of threads with this name.
pub fn threads(pid: u32, name: &str) -> usize {
    thread_ids(pid, name).len()
}

fn cpu_ms_in(stat: &str) -> u64 {
    // Fields are counted after the command's closing parenthesis: utime and stime are the 12th and 13th.
    let fields: Vec<&str> = stat[stat.rfind(')').expect("a stat line") + 2..]
        .split(' ')
        .collect();
    let ticks = |at: usize| fields[at].parse::<u64>().expect("a number");
    (ticks(11) + ticks(12)) * 10
}

/// The number of open file descriptors.
pub fn open_files(pid: u32) -> usize {
    fs::read_dir(format!("/proc/{pid}/fd")).map_or(0, Iterator::count)
}

/// The bytes that the process has read with system calls.
pub fn read_bytes(pid: u32) -> u64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/io")).expect("the process runs");
    let bytes = text.lines().find_map(|it| it.strip_prefix("rchar: "));
    bytes.and_then(|it| it.parse().ok()).expect("a number")
}

/// The descriptors that the kernel watches for the process, in its rings and epoll instances.
pub fn watches(pid: u32) -> usize {
    let entries = std::fs::read_dir(format!("/proc/{pid}/fdinfo")).expect("the process runs");
    let texts = entries.filter_map(|it| std::fs::read_to_string(it.ok()?.path()).ok());
    let is_watch = |line: &&str| line.trim_start().starts_with("op=") || line.starts_with("tfd:");
    texts.map(|it| it.lines().filter(is_watch).count()).sum()
}
