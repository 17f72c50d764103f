use super::*;

/// Frames with a four-byte length prefix. A length above a hundred million is refused.
fn frame_len(bytes: &[u8]) -> Result<Option<usize>, &'static str> {
    let Some(prefix) = bytes.first_chunk::<4>() else {
        return Ok(None);
    };
    match u32::from_be_bytes(*prefix) as usize {
        len if len > 100_000_000 => Err("too large"),
        len => Ok(Some(len + 4)),
    }
}

fn frame(len: usize) -> Vec<u8> {
    let mut frame = (len as u32).to_be_bytes().to_vec();
    frame.extend((0..len).map(|at| (at % 251) as u8));
    frame
}

/// Feeds `stream` in two pieces, cut at `cut`, and returns the frames that come out.
fn frames_of(stream: &[u8], cut: usize) -> Vec<Bytes> {
    let mut buffer = RecvBuffer::new();
    let mut frames = Vec::new();
    for piece in [&stream[..cut], &stream[cut..]] {
        buffer.extend(piece);
        while let Some(frame) = buffer.next_frame(frame_len).unwrap() {
            frames.push(frame);
        }
    }
    assert!(buffer.is_empty());
    assert_eq!(buffer.held_bytes(), 0);
    frames
}

#[test]
fn frames_come_out_whole_wherever_the_stream_is_cut() {
    let expected = [frame(0), frame(1), frame(300), frame(7)];
    let stream = expected.concat();
    for cut in 0..=stream.len() {
        assert_eq!(frames_of(&stream, cut), expected, "cut at {cut}");
    }
}

#[test]
fn a_claimed_length_holds_no_memory() {
    let mut buffer = RecvBuffer::new();
    buffer.extend(&100_000_000u32.to_be_bytes());
    buffer.extend(b"ten bytes.");
    assert_eq!(buffer.next_frame(frame_len), Ok(None));
    assert!(buffer.held_bytes() < 128, "{}", buffer.held_bytes());
    assert_eq!(buffer.len_bytes(), 14);
}

#[test]
fn memory_follows_what_has_arrived() {
    let mut buffer = RecvBuffer::new();
    buffer.extend(&50_000_000u32.to_be_bytes());
    while buffer.len_bytes() < 10_000_000 {
        assert_eq!(buffer.next_frame(frame_len), Ok(None));
        let room = buffer.room_for_large().map_or(0, |room| room.len());
        assert!(room <= 2 * buffer.len_bytes(), "{room}");
        buffer.extend(&[7; 60_000]);
    }
    assert!(buffer.held_bytes() <= 3 * buffer.len_bytes());
}

#[test]
fn a_steady_producer_gets_one_allocation_a_frame() {
    let large = frame(1_000_000);
    let mut buffer = RecvBuffer::new();
    for piece in large.chunks(50_000) {
        buffer.extend(piece);
        let _ = buffer.next_frame(frame_len).unwrap();
    }
    // The first bytes of the second frame make room for the whole frame.
    buffer.extend(&large[..60_000]);
    assert_eq!(buffer.next_frame(frame_len), Ok(None));
    let room = buffer.room_for_large().map_or(0, |room| room.len());
    assert_eq!(room, large.len() - 60_000);
}

#[test]
fn what_follows_a_large_frame_does_not_keep_its_memory() {
    let mut buffer = RecvBuffer::new();
    buffer.extend(&[frame(10_000_000), frame(20)].concat());
    let large = buffer.next_frame(frame_len).unwrap().expect("a frame");
    assert!(large.is_unique());
    assert_eq!(buffer.next_frame(frame_len), Ok(Some(frame(20).into())));
}

#[test]
fn what_the_splitter_refuses_is_passed_on() {
    let mut buffer = RecvBuffer::new();
    buffer.extend(&[0xff; 10]);
    assert_eq!(buffer.next_frame(frame_len), Err("too large"));
}

/// Requests below 64 KiB are exempt from the limit on partly received ones.
#[test]
fn recycled_memory_counts_only_with_the_size_of_the_frame() {
    let run = || {
        crate::base::recycle::enable();
        for len in [33_000, 65_000, 530_000] {
            let (frame, mut buffer) = (frame(len), RecvBuffer::new());
            buffer.extend(&frame);
            assert_eq!(buffer.next_frame(frame_len).unwrap().unwrap(), frame);
            buffer.extend(&frame[..100]);
            assert_eq!(buffer.next_frame(frame_len), Ok(None));
            assert_eq!(buffer.held_bytes(), frame.len());
        }
    };
    std::thread::spawn(run).join().unwrap();
}
