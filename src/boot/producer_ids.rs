//! Keeps a single node from handing out producer ids again after its metadata log was restored from a copy.

use std::sync::Arc;

use super::{BootError, Loaded};
use crate::base::ProducerId;
use crate::control::run::MetadataLeader;
use crate::io::clock;
use crate::metadata::controller::skip_producer_ids;

/// No cluster hands out an id this high, so a client has made it up. Skipping past it could use up all ids.
const PLAUSIBLE_END: ProducerId = ProducerId(1 << 60);

/// More ids than a cluster hands out in its lifetime.
const FORGOTTEN_IDS_MAX: i64 = 1 << 40;

/// False for an id too far ahead to be this cluster's. A producer that has moved here from a linked cluster keeps its id, and the
/// schema registry has a fixed id. If this cluster continued after either, it would hand out the same ids as another cluster.
fn is_within_reach(next: ProducerId, id: ProducerId) -> bool {
    id.get().saturating_sub(next.get()) < FORGOTTEN_IDS_MAX
}

/// Skips the ids that the data directories or their partitions know, if the metadata takes them for unused.
pub(super) fn skip_used(loaded: &mut Loaded) -> Result<(), BootError> {
    let MetadataLeader::Own(log) = &mut loaded.leader else {
        return Ok(());
    };
    // Kafka and earlier releases have not recorded their ids.
    loaded
        .log_dirs
        .record_producer_ids(loaded.image.next_producer_id());
    let ends = loaded.log_dirs.producer_id_ends();
    let next = loaded.image.next_producer_id();
    let unused = next..PLAUSIBLE_END;
    let partitions = loaded.recovered.iter().flatten();
    let producers = partitions.flat_map(|it| it.state.log().producers().iter());
    let Some(highest) = producers
        .map(|it| it.0)
        .filter(|it| is_within_reach(next, *it))
        .chain(ends.map(|end| ProducerId(end.get().saturating_sub(1))))
        .filter(|it| unused.contains(it))
        .max()
    else {
        return Ok(());
    };
    tracing::info!(
        highest = highest.get(),
        "the data directories contain producer ids that the metadata has no record of: new producers get higher ids"
    );
    let records = vec![skip_producer_ids(&loaded.image, highest)];
    loaded.image = Arc::new(loaded.image.apply(&records)?);
    log.append_for_start(records, clock::now().wall)?;
    Ok(())
}

#[test]
fn the_ids_of_other_clusters_and_of_the_registry_are_not_skipped() {
    for (next, id, expected) in [
        (0, 5_000_000, true),
        (1 << 50, (1 << 50) + 5_000_000, true),
        (1 << 50, 1 << 51, false),
        (1000, 0x0052_696e_676c_6f67, false),
    ] {
        let found = is_within_reach(ProducerId(next), ProducerId(id));
        assert_eq!(found, expected, "{next} {id}");
    }
}
