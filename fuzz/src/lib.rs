//! The common part of the fuzz targets.

use std::path::PathBuf;
use std::{env, fs};

pub use ringlog_base::fuzz::{Parser, run};

/// A target for these lists of [`Parser`]s. The first byte of an input selects one of the parsers.
#[macro_export]
macro_rules! target {
    ($($list:path),+) => {
        static PARSERS: std::sync::LazyLock<Vec<$crate::Parser>> = std::sync::LazyLock::new(|| [$($list),+].concat());

        libfuzzer_sys::fuzz_target!(
            init: $crate::write_seeds(&PARSERS),
            |bytes: &[u8]| $crate::run(&PARSERS, bytes)
        );
    };
}

/// Writes the valid inputs into the folder that `RINGLOG_FUZZ_SEEDS` names, before libFuzzer reads its corpus.
pub fn write_seeds(parsers: &[Parser]) {
    let Some(folder) = env::var_os("RINGLOG_FUZZ_SEEDS").map(PathBuf::from) else {
        return;
    };
    for (index, seed) in ringlog_base::fuzz::seeds(parsers).iter().enumerate() {
        let path = folder.join(format!("seed-{index}"));
        fs::write(&path, seed)
            .unwrap_or_else(|why| panic!("cannot write {}: {why}", path.display()));
    }
}

/// The entries that need the catalog of all messages. It takes long to compile, and here it is compiled once for all of them.
pub mod messages {
    use ringlog::protocol::fuzz;

    #[inline(never)]
    pub fn request(bytes: &[u8]) {
        fuzz::fuzz_request(bytes);
    }

    #[inline(never)]
    pub fn request_frame(bytes: &[u8]) {
        fuzz::fuzz_request_frame(bytes);
    }

    #[inline(never)]
    pub fn response(bytes: &[u8]) {
        fuzz::fuzz_response(bytes);
    }

    #[inline(never)]
    pub fn other_message(bytes: &[u8]) {
        fuzz::fuzz_other_message(bytes);
    }
}
