//! How a broker of a cluster distributes its replicas over its shards.

use super::{CALM, Cluster, LIMIT};
use crate::common::{topics, wait_until};

#[test]
fn a_restart_evens_out_the_gaps_that_deleted_topics_left() {
    let shards = std::thread::available_parallelism().map_or(1, |it| it.get().min(2));
    let mut cluster = Cluster::combined(&format!("{CALM}ringlog.placement=even\n"));
    cluster.environment.push(("CORES", shards.to_string()));
    cluster.script(&["up", "3"]);
    let mut connection = cluster.connect(1);
    for topic in ["a", "b", "c", "d"] {
        assert_eq!(topics::create_on(&mut connection, topic, &[1]), 0);
    }
    // The topics took the shards in turn, so the two that remain share one.
    for topic in ["b", "d"] {
        assert_eq!(topics::delete(&mut connection, topic), 0);
    }
    cluster.script(&["stop", "1"]);
    cluster.script(&["start", "1"]);

    wait_until("the partitions", LIMIT, || {
        cluster.total(&[1], "ringlog_partitions") == 2
    });
    let page = cluster.metrics(1);
    let counts = Vec::from_iter((0..shards).map(|it| page.of_shard(it, "ringlog_partitions")));
    assert_eq!(counts, vec![2 / shards as u64; shards]);
}
