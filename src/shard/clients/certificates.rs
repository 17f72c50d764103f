//! Renews the [certificates](crate::net::listeners) of listeners while the broker runs.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use crate::io::blocking;
use crate::limits::CERTIFICATE_CHECK_MS;
pub use crate::net::listeners::{Certificates, Loaded, check_renewal, load, reload};
use crate::shard::Shard;

/// Reads changed files, and those of changed settings. Connections that are open keep the old certificate.
pub async fn run_reload(shard: Rc<Shard>) {
    let certificates: &RefCell<Certificates> = &shard.clients.certificates;
    let calls_with_tls = shard.image().settings().peers().controllers.tls.is_some();
    if certificates.borrow().is_empty() && !calls_with_tls {
        return;
    }
    loop {
        let interval = Duration::from_millis(CERTIFICATE_CHECK_MS);
        shard
            .clients
            .settings_bell
            .rung_within(Some(interval))
            .await;
        let (before, config) = (
            certificates.borrow().clone(),
            shard.image().settings().clone(),
        );
        // Every core reads the files, but one line in the log is enough.
        let logs = shard.id.index() == 0;
        if let Ok(after) = blocking::visit(move || Ok(reload(before, &config, logs))).await {
            certificates.replace(after);
        }
    }
}
