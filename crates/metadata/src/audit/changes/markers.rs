//! The events of markers that an administrator has written, as `kafka-transactions.sh abort` does.

use serde_json::json;

use super::{Changes, Exchange};
use crate::protocol::messages as m;

pub(super) fn write(exchange: &Exchange<'_>, changes: &mut Changes) -> Option<()> {
    let (asked, told): (
        m::WriteTxnMarkersRequest<'_>,
        m::WriteTxnMarkersResponse<'_>,
    ) = exchange.read()?;
    // A request may name a partition several times. The response has the order of the request.
    let topics = told.markers.iter().flat_map(|it| &it.topics);
    let mut codes = topics.flat_map(|it| &it.partitions).map(|it| it.error_code);
    for marker in &asked.markers {
        for topic in &marker.topics {
            for index in &topic.partition_indexes {
                changes.add(("Topic", topic.name), codes.next(), || {
                    json!({
                        "partition": index,
                        "producer_id": marker.producer_id,
                        "producer_epoch": marker.producer_epoch,
                        "marker": if marker.transaction_result { "commit" } else { "abort" },
                    })
                });
            }
        }
    }
    Some(())
}
