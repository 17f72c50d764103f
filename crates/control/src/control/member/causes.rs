//! Decides which errors of a retry loop are logged.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};

/// The number of different errors that are logged for one outage. A peer controls a part of their text.
const CAUSES_MAX: usize = 16;

/// True if the other node accepted the connection and then failed or rejected it. Otherwise, it may just be down.
pub fn is_rejection(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::Other
            | ErrorKind::InvalidData
            | ErrorKind::UnexpectedEof
            | ErrorKind::ConnectionReset
            | ErrorKind::BrokenPipe
    )
}

/// The errors that were logged during one outage.
#[derive(Default)]
pub(in crate::control) struct LoggedCauses(BTreeSet<String>);

impl LoggedCauses {
    /// True for the first error, and for each different rejection. Nodes start one after the other, so the first error is usually
    /// a refused connection, and the real cause shows only later.
    pub(in crate::control) fn is_new(&mut self, error: &io::Error) -> bool {
        let is_wanted = self.0.is_empty() || is_rejection(error) && self.0.len() < CAUSES_MAX;
        is_wanted && self.0.insert(error.to_string())
    }

    /// Ends the outage. Returns false if there was none.
    pub(in crate::control) fn clear(&mut self) -> bool {
        !std::mem::take(&mut self.0).is_empty()
    }
}

#[test]
fn each_rejection_is_logged_once_per_outage() {
    let mut causes = LoggedCauses::default();
    let [refused, silent] =
        [ErrorKind::ConnectionRefused, ErrorKind::TimedOut].map(io::Error::from);
    let [tls, login] = ["TLS", "login"].map(io::Error::other);
    let logged = [&refused, &silent, &tls, &refused, &login, &tls].map(|it| causes.is_new(it));
    assert_eq!(logged, [true, false, true, false, true, false]);
    assert!(causes.clear() && !causes.clear() && causes.is_new(&tls));
    let many = (0..100).filter(|it| causes.is_new(&io::Error::other(it.to_string())));
    assert_eq!(many.count(), CAUSES_MAX - 1);
}
