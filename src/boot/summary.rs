//! One line about the start, for a person at a terminal. Programs read the ready line, and the log has the same facts.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use crate::io::clock;
use crate::io::volume::volume_of;
use crate::metadata::ClusterImage;
use crate::node::log_dirs::LogDirs;
use crate::shard::start::RecoveredPartition;

pub(super) fn print(
    image: &ClusterImage,
    log_dirs: &LogDirs,
    recovered: &[Vec<RecoveredPartition>],
) {
    if !io::stdout().is_terminal() {
        return;
    }
    let counted = |number: usize, noun: &str| {
        format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
    };
    let gb = |bytes: u64| bytes as f64 / 1e9;
    let place = |path: &Path| match volume_of(path) {
        Ok(volume) => format!(
            "{} ({:.1} GB free)",
            path.display(),
            gb(volume.usable_bytes)
        ),
        Err(_) => path.display().to_string(),
    };
    let places: Vec<_> = log_dirs.iter().map(|it| place(&it.path)).collect();
    let sizes = recovered
        .iter()
        .flatten()
        .map(|it| it.state.log().size_bytes());
    let _ = writeln!(
        io::stdout(),
        "ringlog {}: node {}, {}, {} with {:.1} GB in {}, loaded in {} ms",
        env!("CARGO_PKG_VERSION"),
        image.settings().node_id,
        counted(recovered.len(), "core"),
        counted(image.topics().len(), "topic"),
        gb(sizes.sum()),
        places.join(", "),
        clock::now().mono.0,
    );
}
