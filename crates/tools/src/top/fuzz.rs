//! The fuzz entry of the metrics pages that `top` reads.

use super::reading::Reading;
use crate::base::fuzz::{Parser, texts};

pub const PAGES: &[Parser] = &[Parser {
    entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_page),
    seeds: || {
        texts(&[
            "# TYPE a counter\na{k=\"x\\\"y\",l=\"z\"} 1.5e3\na 2\n# EOF\n",
            "a{k=\"x\"} 1\na_bucket{k=\"x\",le=\"0.5\"} 99\na_bucket{k=\"x\",le=\"+Inf\"} 100\n",
        ])
    },
}];

/// Labels are parts of the page, and nothing grows between two equal pages.
fn fuzz_page(page: &str) -> bool {
    let reading = Reading::parse(page);
    let sums = reading.by("a", ["k", "l"]);
    assert!(sums.len() <= page.lines().count());
    assert!(sums.keys().flatten().all(|label| page.contains(label)));
    assert!(reading.p99("a", "k").values().all(|bound| !bound.is_nan()));
    assert_eq!(reading.rates_since(&reading, 1.0).sum("a"), 0.0);
    !sums.is_empty()
}

#[test]
fn changed_pages_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(PAGES, 2000);
}
