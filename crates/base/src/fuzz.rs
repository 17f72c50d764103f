//! The common part of fuzz targets and of their seeded tests. Both run the same entries, and begin with the same inputs.
//!
//! The modules with such entries have `#[cfg(any(test, fuzzing))]`, so no build of the broker compiles them.

use std::panic::catch_unwind;

use crate::testing::Random;

/// Separates the parts of an input. With a length before each part, an inserted byte would spoil all later ones.
const BETWEEN: &[u8] = b"\xfd|\xfd";

/// One parser of a fuzz target.
#[derive(Clone, Copy)]
pub struct Parser {
    /// Panics if a property does not hold. Returns true if the parser has accepted the input.
    pub entry: fn(&[u8]) -> bool,
    /// Valid inputs.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// Runs the parser that the first byte selects on the other bytes.
pub fn run(parsers: &[Parser], bytes: &[u8]) {
    if let Some((choice, rest)) = bytes.split_first() {
        (parsers[usize::from(*choice) % parsers.len()].entry)(rest);
    }
}

/// The valid inputs of all parsers, for [`run`].
pub fn seeds(parsers: &[Parser]) -> Vec<Vec<u8>> {
    let of_one = |(choice, parser): (u8, &Parser)| {
        let seeds = (parser.seeds)().into_iter();
        seeds.map(move |seed| [vec![choice], seed].concat())
    };
    (0..).zip(parsers).flat_map(of_one).collect()
}

/// The parts of an input that has several, such as a schema and a record.
pub fn parts(mut bytes: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(at) = bytes.windows(BETWEEN.len()).position(|it| it == BETWEEN) {
        parts.push(&bytes[..at]);
        bytes = &bytes[at + BETWEEN.len()..];
    }
    parts.push(bytes);
    parts
}

/// The input with these [`parts`].
pub fn joined(parts: &[impl AsRef<[u8]>]) -> Vec<u8> {
    Vec::from_iter(parts.iter().map(AsRef::as_ref)).join(BETWEEN)
}

/// The lines of an input that is text and has exactly so many.
pub fn lines<const N: usize>(bytes: &[u8]) -> Option<[&str; N]> {
    let lines = str::from_utf8(bytes).ok()?.split('\n');
    Vec::from_iter(lines).try_into().ok()
}

/// Seeds that are text.
pub fn texts(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// Runs each parser on its seeds, and on `rounds` changed ones, which are the same in every run. A parser must accept its seeds
/// and one in a hundred of the others, or the test would only try its first check.
pub fn try_changed_seeds(parsers: &[Parser], rounds: usize) {
    for (index, parser) in parsers.iter().enumerate() {
        let accepts = |bytes: &[u8]| {
            let accepted = catch_unwind(|| (parser.entry)(bytes));
            accepted.unwrap_or_else(|_| panic!("parser {index}: b\"{}\"", bytes.escape_ascii()))
        };
        let seeds = (parser.seeds)();
        for seed in &seeds {
            let shown = seed.escape_ascii();
            assert!(accepts(seed), "parser {index} refuses its seed {shown}");
        }
        let (mut random, mut accepted) = (Random(0x9e37_79b9_7f4a_7c15), 0);
        for seed in seeds.iter().cycle().take(rounds) {
            let mut bytes = seed.clone();
            for _ in 0..=random.below(3) {
                change(&mut bytes, &mut random);
            }
            accepted += usize::from(bytes != *seed && accepts(&bytes));
        }
        let is_deep = accepted >= rounds / 100;
        assert!(is_deep, "parser {index} accepts {accepted} of {rounds}");
    }
}

fn change(bytes: &mut Vec<u8>, random: &mut Random) {
    let Some(last) = bytes.len().checked_sub(1) else {
        return;
    };
    let (at, other) = (random.below(last + 1), random.below(last + 1));
    let span = at..(at + 1 + random.below(8)).min(last + 1);
    match random.below(8) {
        0 => bytes[at] = random.next() as u8,
        1 => bytes[at] ^= 1 << random.below(8),
        2 => bytes[at] = bytes[at].wrapping_add([1, u8::MAX][random.below(2)]),
        3 => bytes[at] = bytes[other],
        4 => {
            let extreme = [i64::MAX, i64::MIN, -1, 0][random.below(4)].to_be_bytes();
            bytes[span.clone()].copy_from_slice(&extreme[..span.len()]);
        }
        5 => drop(bytes.drain(span)),
        6 => drop(bytes.splice(other..other, bytes[span].to_vec())),
        _ => bytes.truncate(at),
    }
}
