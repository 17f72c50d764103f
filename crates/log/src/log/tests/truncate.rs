use super::*;
use crate::log::locate::{Extent, Scan};
use crate::protocol::records::BatchBuilder;

/// Segments of at most 500 bytes: at 0, 4 and 8, with four batches of one record each, and one batch at 12.
fn four_segments() -> Log {
    let mut log = log_with(LogConfig {
        segment_bytes: 400,
        ..LogConfig::default()
    });
    for sequence in 0..13 {
        store(&mut log, at(0), &produced(1, 0, sequence, 1));
    }
    assert_eq!(layout(&log), [(0, 400), (4, 400), (8, 400), (12, 100)]);
    log
}

#[test]
fn a_plan_names_the_files_that_change() {
    let log = four_segments();
    for (target, segment, deleted, loses_producers) in [
        (13, Some(12), &[][..], false),
        (12, Some(12), &[], true),
        (9, Some(8), &[12], true),
        (4, Some(4), &[12, 8], true),
        (0, Some(0), &[12, 8, 4], true),
        (14, None, &[12, 8, 4, 0], false),
    ] {
        let plan = log.plan_truncation(Offset(target));
        let later: Vec<i64> = plan.deleted.iter().map(|base| base.0).collect();
        let found = plan.segment.map(|segment| segment.base_offset.0);
        assert_eq!((found, &later[..]), (segment, deleted), "{target}");
        assert_eq!(plan.loses_producers, loses_producers, "{target}");
        assert_eq!(plan.index.is_some(), found == Some(12), "{target}");
    }
}

#[test]
fn a_truncated_log_goes_on_at_its_new_end() {
    let mut log = four_segments();
    log.begin_epoch(LeaderEpoch(5));
    let mut active = ActiveSegment::empty(Offset(4), TimestampMs(0));
    active.push(log.config(), TimestampMs(0), &batch(100, 1, 0), Offset(4));
    log.truncated(Remains {
        active,
        end: Offset(5),
        producers: Some(Producers::default()),
    });
    log.invariants();
    assert_eq!(layout(&log), [(0, 400), (4, 100)]);
    assert_eq!(log.epochs().latest(), Some(LeaderEpoch(0)));
    assert_eq!(store(&mut log, at(0), &batch(100, 1, 0)).position, 100);
    for begin in [40, 2] {
        log.truncated(Remains::nothing(Offset(begin), TimestampMs(0)));
        log.invariants();
        assert_eq!(layout(&log), [(begin, 0)]);
        let ends = (log.log_start_offset(), log.log_end_offset());
        assert_eq!(ends, (Offset(begin), Offset(begin)));
        assert!(log.epochs().entries().is_empty());
    }
}

/// Offsets 8 to 11 are missing.
fn segment_file() -> Vec<u8> {
    let mut file = Vec::new();
    for (base, records, time) in [
        (0, 2, 50),
        (2, 1, 70),
        (3, 3, 60),
        (6, 2, 90),
        (12, 1, 80),
        (13, 4, 95),
        (17, 1, 20),
    ] {
        let mut builder = BatchBuilder::new().base_offset(Offset(base));
        for delta in 0..records {
            builder.push_at(delta, TimestampMs(time), None, Some(b"value"), &[]);
        }
        file.extend_from_slice(&builder.build().unwrap());
    }
    file
}

/// The segment up to the first batch that reaches `target`, read from its start.
fn scanned(file: &Vec<u8>, config: &LogConfig, target: i64) -> ActiveSegment {
    let mut segment = ActiveSegment::empty(Offset(0), TimestampMs(7));
    let end = file.len() as u64;
    let mut scan = Scan::new(file, Extent { from: 0, end });
    while let Some(batch) = scan.next().unwrap()
        && batch.header.last_offset() < Offset(target)
    {
        let last_offset = batch.header.last_offset();
        let info = BatchInfo::from(&batch.header);
        segment.push(config, TimestampMs(7), &info, last_offset);
    }
    segment
}

#[test]
fn what_stays_of_a_segment_is_as_if_nothing_else_had_been_there() {
    let file = segment_file();
    for index_interval_bytes in [0, 100, 200, 100_000] {
        let config = LogConfig {
            index_interval_bytes,
            ..LogConfig::default()
        };
        let all = scanned(&file, &config, 99);
        for target in 0..20 {
            let (segment, index) = (&all.segment, &all.index);
            let (kept, end) =
                remaining_part(&file, segment, index, Offset(target), &config).unwrap();
            assert_eq!(kept, scanned(&file, &config, target), "{target}");
            // Only whole batches are removed.
            let expected = match target {
                1 => 0,
                4 | 5 => 3,
                7 => 6,
                9..=12 => 8,
                14..=16 => 13,
                19 => 18,
                _ => target,
            };
            assert_eq!(end, Offset(expected), "{target}");
        }
    }
}
