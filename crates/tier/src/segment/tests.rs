use super::*;
use crate::testing::{history, segment};

#[test]
fn a_segment_is_shared_up_to_the_first_other_epoch() {
    let segment = segment(1, 10..30, &[(1, 10), (3, 20)]);
    for (epochs, end, shared) in [
        (&[(1, 0), (3, 20)][..], 30, 30),
        (&[(1, 0), (3, 20), (4, 30)], 40, 30),
        (&[(1, 0), (3, 24)], 40, 30),
        (&[(3, 0)], 40, 30),
        (&[(1, 0), (3, 20)], 25, 25),
        (&[(1, 0), (3, 20), (4, 29)], 40, 29),
        (&[(1, 0), (2, 15)], 40, 15),
        (&[(1, 0), (4, 25)], 40, 20),
        (&[(2, 0)], 40, 12),
        (&[], 40, 12),
    ] {
        let epochs = history(epochs);
        let log = Lineage {
            epochs: &epochs,
            start: Offset::ZERO,
            end: Offset(end),
        };
        assert_eq!(segment.shared_end(log, Offset(12)), Offset(shared));
        assert_eq!(segment.belongs_to(log), shared == 30, "{epochs:?}");
    }
}
