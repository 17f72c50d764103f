use super::*;
use crate::base::testing::Random;

mod beginnings;
mod link_target;
mod linking;
mod overtaking;
mod roles;
mod rules;
mod transactions;

/// Some hundred sequences of events from one seed. Each is long enough for several segments.
#[test]
fn arbitrary_events_agree_with_the_model() {
    let mut random = Random(0x9e37_79b9_7f4a_7c15);
    for _ in 0..300 {
        let bytes: Vec<u8> = (0..900).map(|_| (random.next() >> 32) as u8).collect();
        fuzz_partition(&bytes);
    }
}

proptest::proptest! {
    #![proptest_config(proptest::prelude::ProptestConfig { cases: 100, failure_persistence: None, ..Default::default() })]

    #[test]
    fn proptest_shrinks_disagreements(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..600)) {
        fuzz_partition(&bytes);
    }
}
