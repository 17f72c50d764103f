//! Finds the batches in the result of a read, and cuts it without copying records.

use std::io;

use crate::base::Offset;
use crate::io::blocking;
use crate::io::send_queue::Piece;
use crate::log::locate::{BatchAt, Extent, ReadAt, Scan};

/// The whole batches in the pieces, until one reaches the offset `end`. Positions count from the first piece.
pub(super) async fn batches(pieces: &[Piece], end: Offset) -> io::Result<Vec<BatchAt>> {
    if pieces.iter().all(|piece| piece.memory().is_some()) {
        return scan(&Joined(pieces), end);
    }
    let pieces = pieces.to_vec();
    blocking::read(move || scan(&Joined(&pieces), end)).await
}

/// The bytes of the pieces from one position up to another.
pub(super) fn cut(pieces: Vec<Piece>, extent: Extent) -> Vec<Piece> {
    let mut position = 0;
    let parts = pieces.into_iter().filter_map(|piece| {
        let len = piece.len_bytes();
        let from = extent.from.saturating_sub(position).min(len);
        let to = extent.end.saturating_sub(position).min(len);
        position += len;
        let range = from as usize..to as usize;
        (from < to).then(|| match piece {
            Piece::Bytes(bytes) => Piece::Bytes(bytes.slice(range)),
            Piece::Vec(bytes) => Piece::Vec(bytes[range].to_vec()),
            Piece::Chunk(slice) => Piece::Chunk(slice.cut(range.start, range.end)),
            Piece::File { file, offset, .. } => Piece::File {
                file,
                offset: offset + from,
                len: to - from,
            },
        })
    });
    parts.collect()
}

/// A copy of the pieces' bytes. It may wait for the disk.
pub(super) fn bytes(pieces: &[Piece]) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; pieces.iter().map(Piece::len_bytes).sum::<u64>() as usize];
    let mut filled = 0;
    while filled < bytes.len() {
        match Joined(pieces).read_at(&mut bytes[filled..], filled as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            len => filled += len,
        }
    }
    Ok(bytes)
}

fn scan(joined: &Joined<'_>, end: Offset) -> io::Result<Vec<BatchAt>> {
    let extent = Extent {
        from: 0,
        end: joined.0.iter().map(Piece::len_bytes).sum(),
    };
    let (mut scan, mut batches) = (Scan::new(joined, extent), Vec::new());
    while let Some(batch) = scan.next().map_err(io::Error::other)? {
        batches.push(batch);
        if batch.header.next_offset() >= end {
            break;
        }
    }
    Ok(batches)
}

/// Pieces, one after the other.
struct Joined<'a>(&'a [Piece]);

impl ReadAt for Joined<'_> {
    fn read_at(&self, buf: &mut [u8], mut position: u64) -> io::Result<usize> {
        for piece in self.0 {
            let left = piece.len_bytes().saturating_sub(position);
            if left == 0 {
                position -= piece.len_bytes();
                continue;
            }
            let len = buf.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            let buf = &mut buf[..len];
            return match piece {
                Piece::File { file, offset, .. } => {
                    ReadAt::read_at(&**file, buf, offset + position)
                }
                memory => memory.memory().unwrap_or_default().read_at(buf, position),
            };
        }
        Ok(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::TimestampMs;
    use crate::protocol::records::BatchBuilder;

    #[test]
    fn batches_are_found_and_cut_across_pieces() {
        let batch = |offset| {
            let mut builder = BatchBuilder::new().base_offset(Offset(offset));
            builder.push(TimestampMs(1), None, Some(b"value"), &[]);
            builder.build().unwrap()
        };
        let log = [batch(0), batch(1), batch(2), batch(3)].concat();
        let pieces = log[..log.len() - 1].chunks(50);
        let pieces: Vec<_> = pieces.map(|it| Piece::Vec(it.to_vec())).collect();
        assert_eq!(scan(&Joined(&pieces), Offset(2)).unwrap().len(), 2);
        let found = scan(&Joined(&pieces), Offset(9)).unwrap();
        assert_eq!(found.len(), 3, "the last one is not whole");
        let extent = Extent {
            from: found[1].position,
            end: found[2].end(),
        };
        let parts = cut(pieces, extent);
        assert_eq!(bytes(&parts).unwrap(), [batch(1), batch(2)].concat());
    }
}
