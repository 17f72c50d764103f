//! Searches records for text. The tools and the console leave this to a crate with optimization, because it runs for each record.

use std::ops::Range;

use super::{BatchView, Record, RecordFault, RecordIter};

/// The records to show.
#[derive(Debug, Default)]
pub struct Filter {
    pub key: Option<String>,
    pub value: Option<String>,
    /// A part of the key, the value, or the name or the value of a header.
    pub text: Option<String>,
}

impl Filter {
    pub fn matches(&self, record: &Record<'_>) -> bool {
        self.matches_by(record, |part, bytes| {
            String::from_utf8_lossy(bytes).contains(part)
        })
    }

    /// The same if each text must be all of the key, the value or the header.
    #[doc(hidden)]
    pub fn matches_whole(&self, record: &Record<'_>) -> bool {
        self.matches_by(record, |text, bytes| text.as_bytes() == bytes)
    }

    fn matches_by(&self, record: &Record<'_>, fits: impl Fn(&str, &[u8]) -> bool) -> bool {
        let has = |part: &Option<String>, bytes: Option<&[u8]>| {
            part.as_ref()
                .is_none_or(|part| bytes.is_some_and(|bytes| fits(part, bytes)))
        };
        let headers = record
            .headers
            .iter()
            .flat_map(|it| [Some(it.key), it.value]);
        let mut all = [record.key, record.value].into_iter().chain(headers);
        has(&self.key, record.key)
            && has(&self.value, record.value)
            && all.any(|it| has(&self.text, it))
    }
}

/// The next of a batch's records that has a wanted offset and matches. `scanned` counts those with such an offset.
pub fn next_match<'a>(
    batch: &BatchView<'_>,
    records: &mut RecordIter<'a>,
    wanted: &Range<i64>,
    matches: &dyn Fn(&Record<'_>) -> bool,
    scanned: &mut u64,
) -> Result<Option<Record<'a>>, RecordFault> {
    for record in records {
        let record = record?;
        if wanted.contains(&batch.offset_of(&record).get()) {
            *scanned += 1;
            if matches(&record) {
                return Ok(Some(record));
            }
        }
    }
    Ok(None)
}
