use super::*;
use crate::testing::segment;

#[test]
fn the_sizes_of_chunks_survive_in_every_width() {
    for sizes in [
        &[7][..],
        &[7, 7, 1],
        &[300, 40, 70_000],
        &[70_000, 1, 9],
        &[1 << 30, 1, 0],
    ] {
        let ends = (1..=sizes.len()).map(|count| sizes[..count].iter().sum());
        let manifest = Manifest {
            size_bytes: 10 * sizes.len() as u32 - 3,
            chunk_bytes: 10,
            frame_ends: Some(ends.collect()),
            indexes: [0..8, 8..20, 20..30, 30..38, 0..0],
            indexes_checksum: Some(u32::MAX),
        };
        let text = manifest.encode(&segment(1, 0..9, &[(0, 0)])).unwrap();
        assert_eq!(Manifest::decode(&text).unwrap(), manifest);
    }
}

#[test]
fn a_manifest_describes_its_segment() {
    let segment = segment(1, 5..90, &[(2, 5), (10, 8)]);
    let manifest = Manifest {
        size_bytes: segment.size_bytes,
        chunk_bytes: 10,
        frame_ends: None,
        indexes: [const { 0..0 }; 5],
        indexes_checksum: None,
    };
    let text = manifest.encode(&segment).unwrap();
    let named = |start| RemoteSegment {
        start: Offset(start),
        end: Offset(start),
        epochs: LeaderEpochs::default(),
        size_bytes: 0,
        ..segment.clone()
    };
    assert_eq!(complete_segment(&named(5), &text).unwrap(), segment);
    assert!(matches!(
        complete_segment(&named(6), &text),
        Err(SegmentError::Undescribed)
    ));
}

#[test]
fn an_encrypted_segment_is_named_as_such() {
    let why = Manifest::decode(br#"{"version":"1","encryption":{"dataKey":"a"}}"#);
    assert!(why.unwrap_err().to_string().contains("encrypted"));
}
