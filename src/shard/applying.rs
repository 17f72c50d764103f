//! The order in which images count as applied.

use std::collections::VecDeque;

/// Images that are being applied, oldest first. A later image may be ready while an earlier one still waits for I/O on
/// deleted partitions. It counts as applied only after the earlier one.
#[derive(Default)]
pub(super) struct Applying {
    images: VecDeque<(i64, bool)>,
}

impl Applying {
    pub(super) fn begin(&mut self, version: i64) {
        self.images.push_back((version, false));
    }

    /// An image is ready. Returns the version up to which all images are ready, if that has changed.
    pub(super) fn end(&mut self, version: i64) -> Option<i64> {
        if let Some(image) = self.images.iter_mut().find(|image| image.0 == version) {
            image.1 = true;
        }
        let mut applied = None;
        while let Some((version, _)) = self.images.pop_front_if(|(_, done)| *done) {
            applied = Some(version);
        }
        applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_counts_once_all_before_it_are_done() {
        let mut applying = Applying::default();
        for version in [3, 5, 9] {
            applying.begin(version);
        }
        assert_eq!(applying.end(5), None);
        assert_eq!(applying.end(3), Some(5));
        applying.begin(10);
        assert_eq!(applying.end(10), None);
        assert_eq!(applying.end(9), Some(10));
    }
}
