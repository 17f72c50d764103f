//! The fuzz entry of the comments in `meta.properties` that name the files of journals.

use super::{NEEDED, RELEASED, mark, needed_in};
use crate::base::fuzz::{Parser, texts};

pub const COMMENTS: &[Parser] = &[Parser {
    entry: |bytes| str::from_utf8(bytes).is_ok_and(fuzz_comments),
    seeds: || {
        texts(&[&format!(
            "{NEEDED}0-1.journal\r\n{RELEASED}0-0.journal\n{NEEDED}1-0.journal"
        )])
    },
}];

/// Only the comments after the mark count, and no file is needed once each has been released in place.
fn fuzz_comments(comments: &str) -> bool {
    let marked = format!("{}{comments}", mark());
    let mut released = marked.clone();
    for (at, name) in needed_in(&marked) {
        assert!(at >= mark().len() && !name.contains('\n'));
        released.replace_range(at..at + RELEASED.len(), RELEASED);
    }
    assert_eq!(needed_in(&released).next(), None);
    released != marked
}

#[test]
fn changed_comments_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(COMMENTS, 1000);
}
