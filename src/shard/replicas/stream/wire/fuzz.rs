//! Fuzz entries of the frames of a stream. Each item that is read can be written again.

use super::{
    DROPPED, Frames, HOLDS, JOIN, LEAVE, MAGIC, Opening, Push, RECORDS, ROLL_CALL, pushes, reports,
};
use crate::base::fuzz::Parser;

pub const FRAMES: &[Parser] = &[
    Parser {
        entry: fuzz_opening,
        seeds: || vec![[MAGIC, &[1; 14]].concat()],
    },
    Parser {
        entry: fuzz_reports,
        seeds: || vec![[&[JOIN][..], &[1; 48], &[HOLDS], &[1; 20], &[LEAVE], &[1; 4]].concat()],
    },
    Parser {
        entry: fuzz_pushes,
        seeds: || {
            vec![
                [
                    &[RECORDS][..],
                    &[1; 28],
                    b"\0\0\0\x02ab",
                    &[DROPPED],
                    &[1; 6],
                    &[ROLL_CALL],
                ]
                .concat(),
            ]
        },
    },
];

fn fuzz_opening(frame: &[u8]) -> bool {
    let check = |opening: &Opening| assert_eq!(written(|it| it.opening(*opening)), frame);
    Opening::of(frame).inspect(check).is_some()
}

fn fuzz_reports(frame: &[u8]) -> bool {
    let mut len = 0;
    for report in reports(frame).map_while(Result::ok) {
        let bytes = written(|it| it.report(report));
        assert!(reports(&bytes).map(Result::ok).eq([Some(report)]));
        len += bytes.len();
    }
    assert_eq!(len == frame.len(), reports(frame).all(|it| it.is_ok()));
    len == frame.len()
}

fn fuzz_pushes(frame: &[u8]) -> bool {
    let mut rest = frame;
    for push in pushes(frame).map_while(Result::ok) {
        let bytes = written(|frames| match push {
            Push::Records(number, offsets, records) => {
                frames.records(number, offsets, records.len() as u32, Vec::new());
                frames.bytes.extend(records);
            }
            Push::Dropped(number, owner) => frames.dropped(number, owner),
            Push::RollCall => frames.roll_call(),
        });
        rest = rest.strip_prefix(&*bytes).expect("an item has one form");
    }
    rest.is_empty()
}

/// The bytes of one item.
fn written(write: impl FnOnce(&mut Frames)) -> Vec<u8> {
    let mut frames = Frames::default();
    write(&mut frames);
    frames.bytes
}

#[test]
fn changed_frames_keep_the_properties() {
    crate::base::fuzz::try_changed_seeds(FRAMES, 2000);
}
