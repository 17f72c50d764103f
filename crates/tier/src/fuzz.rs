//! The parsers of records and objects, for the fuzzer.

use crate::base::Offset;
use crate::base::fuzz::{Parser, joined, parts};
use crate::event::{Event, State, decode_event};
use crate::indexes::Indexes;
use crate::keys::Keys;
use crate::layout::Layout;
use crate::manifest::{Manifest, complete_segment};
use crate::remote_log::RemoteLog;
use crate::salvage::stretches;
use crate::segment::{Lineage, RemoteSegment};
use crate::settings::Compression;
use crate::testing::{Packed, file, history, pack, segment, value};
use crate::window::Window;

pub const TIER: [Parser; 2] = [
    Parser {
        entry: events,
        seeds: || {
            let all = [
                segment(1, 0..9, &[(0, 0), (2, 5)]),
                segment(2, 7..20, &[(2, 7)]),
            ];
            let both = |it| [State::Copying, State::Copied].map(|state| value(it, state));
            vec![joined(&Vec::from_iter(all.iter().flat_map(both)))]
        },
    },
    Parser {
        entry: objects,
        seeds: || {
            let seed = |compression| {
                let it = packed(compression);
                // With their checksums, nearly all changed objects would be rejected before they are parsed.
                let manifest = String::from_utf8_lossy(&it.manifest).replace("Crc32c", "");
                joined(&[manifest.into_bytes(), it.indexes, it.log])
            };
            [Compression::Never, Compression::Always].map(seed).into()
        },
    },
];

fn packed(compression: Compression) -> Packed {
    pack(&file(30), compression, Vec::new()).expect("an intact file")
}

fn events(bytes: &[u8]) -> bool {
    let mut remote = RemoteLog::default();
    for event in parts(bytes).into_iter().flat_map(decode_event).flatten() {
        match event {
            Event::Begun(segment) => {
                let again = decode_event(&value(&segment, State::Copying));
                assert_eq!(again, Ok(Some(Event::Begun(segment.clone()))));
                let _ = Keys::for_segment(&segment, "");
                remote.begin(segment);
            }
            Event::Changed {
                id, state, custom, ..
            } => remote.change(id, state, custom),
        }
    }
    let epochs = history(&[(0, 0), (2, 5)]);
    let (start, end) = (Offset::ZERO, Offset(30));
    let log = Lineage {
        epochs: &epochs,
        start,
        end,
    };
    let first = remote.first_offset(log);
    assert!(first.is_none_or(|it| remote.find(log, it).is_some()));
    assert!(remote.covered_end(log, start, end) <= end);
    remote.earlier_epochs(start, history(&[(2, 25)]).entries()[0]);
    !remote.is_empty()
}

fn objects(bytes: &[u8]) -> bool {
    let [manifest, indexes, log] = parts(bytes)[..] else {
        return false;
    };
    let listed = segment(1, 100..100, &[]);
    if let Ok(described) = complete_segment(&listed, manifest) {
        let (epochs, end) = (described.epochs.clone(), described.end);
        assert!(stretches(vec![described], &epochs, end).len() <= 1);
    }
    let Ok(manifest) = Manifest::decode(manifest) else {
        return false;
    };
    let segment = RemoteSegment {
        size_bytes: manifest.size_bytes,
        ..segment(1, 100..160, &[(4, 100)])
    };
    let _ =
        Indexes::from_object(&manifest, indexes).map(|it| it.read_inheritance(&segment, Offset(7)));
    let Ok(layout) = Layout::in_windows_of(1000, &segment, manifest, indexes) else {
        return false;
    };
    for extent in (0..layout.window_count()).flat_map(|it| layout.locate(it)) {
        let stored = log.get(extent.stored.start as usize..extent.stored.end as usize);
        if let Some(Ok(window)) = stored.map(|it| Window::from_stored(&extent, it.to_vec().into()))
        {
            let read = window.read(segment.start..segment.end, 500, true);
            assert!(read.is_none_or(|(_, end)| end <= segment.end));
        }
    }
    true
}

#[cfg(test)]
mod tests {
    #[test]
    fn changed_inputs_break_nothing() {
        crate::base::fuzz::try_changed_seeds(&super::TIER, 2000);
    }
}
