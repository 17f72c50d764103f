//! Passes the broker's images to the thread that [renews certificates](crate::net::listeners).

use std::rc::Rc;
use std::time::Duration;

use crate::limits::CERTIFICATE_CHECK_MS;
use crate::shard::Shard;

/// All shards have the same images, so the first shard does this.
pub async fn run_reload(shard: Rc<Shard>) {
    let clients = &shard.clients;
    if shard.id.index() != 0 || !clients.certificates.has_tls() {
        return;
    }
    loop {
        clients.certificates.follow(shard.image(), true);
        let interval = Duration::from_millis(CERTIFICATE_CHECK_MS);
        clients.settings_bell.rung_within(Some(interval)).await;
    }
}
