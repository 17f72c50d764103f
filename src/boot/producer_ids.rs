//! Keeps a single node from handing out producer ids again after its metadata log was restored from a copy.

use std::sync::Arc;

use super::{BootError, Loaded};
use crate::base::ProducerId;
use crate::control::run::MetadataLeader;
use crate::io::clock;
use crate::metadata::controller::skip_producer_ids;

/// No cluster hands out an id this high, so a client has made it up. Skipping past it could use up all ids.
const PLAUSIBLE_END: ProducerId = ProducerId(1 << 60);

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
    let unused = loaded.image.next_producer_id()..PLAUSIBLE_END;
    let partitions = loaded.recovered.iter().flatten();
    let producers = partitions.flat_map(|it| it.state.log().producers().iter());
    let Some(highest) = producers
        .map(|it| it.0)
        .chain(ends.map(|end| ProducerId(end.get().saturating_sub(1))))
        .filter(|it| unused.contains(it))
        .max()
    else {
        return Ok(());
    };
    tracing::info!(
        highest = highest.get(),
        "the data directories know producer ids that the metadata has not handed out: new producers get higher ones"
    );
    let records = vec![skip_producer_ids(&loaded.image, highest)];
    loaded.image = Arc::new(loaded.image.apply(&records)?);
    log.append_for_start(records, clock::now().wall)?;
    Ok(())
}
