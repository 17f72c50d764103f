//! A leader asks the controller before it deletes remote segments.

use crate::common::cluster::{CONTROLLER, Cluster};
use crate::common::codes::TOPIC_RESOURCE;
use crate::common::metrics::Page;
use crate::common::tiered::{EAGER, SETTINGS, TOPIC, objects};
use crate::common::wire::batch;
use crate::common::{PATIENCE, wait_until};

#[test]
fn the_partitions_of_a_shard_share_their_leadership_probes() {
    const PARTITIONS: u16 = 40;
    let mut cluster = Cluster::with_controller(1);
    let store = cluster.path(1, "store");
    cluster.stop(1);
    cluster.stop(CONTROLLER);
    cluster.configure(CONTROLLER, EAGER);
    cluster.configure(1, EAGER);
    cluster.configure(1, &format!("ringlog.remote.url=file://{}", store.display()));
    cluster.configure(
        1,
        "rlmm.config.remote.log.metadata.topic.replication.factor=1",
    );
    cluster.start(&[CONTROLLER, 1]);
    let mut connection = cluster.connect(1);
    let settings = [SETTINGS[0], ("local.retention.ms", "1")];
    connection.create_topic(TOPIC, PARTITIONS.into(), &settings);
    for partition in 0..PARTITIONS.into() {
        assert_eq!(connection.produce(TOPIC, partition, batch(&[b"x"])).0, 0);
    }
    wait_until("the copies", PATIENCE, || {
        cluster.log(1).matches("copied a segment").count() == usize::from(PARTITIONS)
    });
    // The only shard sends messages to the control thread alone.
    let messages = || Page::read(cluster.admin(1)).total("ringlog_thread_messages_total");
    let before = messages();
    connection.configure(TOPIC_RESOURCE, TOPIC, "retention.ms", Some("1"));
    wait_until("the deletions", PATIENCE, || objects(&store).is_empty());
    let sent = messages() - before;
    assert!(sent < u64::from(PARTITIONS), "{sent} messages");
}
