//! The thread that renews the certificates [in use](in_use). It looks at the files periodically, and at new settings at once.

use std::sync::{Arc, Mutex};
use std::thread::{self, Thread};
use std::time::Duration;

use ringlog_security::tls::{NodeTlsError, RenewalError, in_use};

use crate::base::lock;
use crate::limits::CERTIFICATE_CHECK_MS;
use crate::metadata::ClusterImage;
use crate::metadata::config::BrokerConfig;

/// Gives that thread the settings and the addresses of other nodes. A node without TLS has no such thread.
#[derive(Clone, Default)]
pub struct Certificates(Option<(Arc<Renewer>, Thread)>);

struct Renewer {
    /// It is never locked while a file is read.
    latest: Mutex<Latest>,
    /// Locked during a renewal, so that an older image cannot overtake a newer one.
    turn: Mutex<()>,
}

#[derive(Clone)]
struct Latest {
    image: Arc<ClusterImage>,
    /// False while old metadata may still be replayed, as on a controller that starts.
    is_caught_up: bool,
}

/// Loads the certificates of all listeners and of the connections to other nodes, and keeps them up to date from now on.
pub fn load_certificates(config: &BrokerConfig) -> Result<Certificates, NodeTlsError> {
    let config = Arc::new(config.clone());
    if !in_use::load(config.clone())? {
        return Ok(Certificates(None));
    }
    let renewer = Arc::new(Renewer {
        latest: Mutex::new(Latest {
            image: Arc::new(ClusterImage::empty(config)),
            is_caught_up: false,
        }),
        turn: Mutex::new(()),
    });
    let of_thread = renewer.clone();
    let builder = thread::Builder::new().name("certificates".to_owned());
    let spawned = builder.spawn(move || {
        loop {
            thread::park_timeout(Duration::from_millis(CERTIFICATE_CHECK_MS));
            of_thread.renew_if(|_| true);
        }
    })?;
    Ok(Certificates(Some((renewer, spawned.thread().clone()))))
}

/// Loads the stores that the cluster's stored settings name, before the broker serves its first client.
pub fn reload(
    certificates: Certificates,
    settings: &Arc<BrokerConfig>,
    is_caught_up: bool,
) -> Certificates {
    if let Some((renewer, _)) = &certificates.0 {
        let _turn = lock(&renewer.turn);
        let image = Arc::new(ClusterImage::empty(settings.clone()));
        in_use::renew(&image, false);
        *lock(&renewer.latest) = Latest {
            image,
            is_caught_up,
        };
    }
    certificates
}

impl Certificates {
    pub fn has_tls(&self) -> bool {
        self.0.is_some()
    }

    /// Once a node has images that are caught up, it ignores the others.
    pub fn follow(&self, image: Arc<ClusterImage>, is_caught_up: bool) {
        let Some((renewer, thread)) = &self.0 else {
            return;
        };
        let mut latest = lock(&renewer.latest);
        if latest.is_caught_up && !is_caught_up {
            return;
        }
        if !Arc::ptr_eq(latest.image.settings(), image.settings()) {
            thread.unpark();
        }
        *latest = Latest {
            image,
            is_caught_up,
        };
    }

    /// Checks that the node could change to these settings without locking anyone out. This reads files, and connects to other nodes.
    pub fn validate(
        &self,
        image: &ClusterImage,
        config: BrokerConfig,
        values: &[String],
    ) -> Result<(), RenewalError> {
        if let Some((renewer, _)) = &self.0 {
            // The previous step of a rotation may have been stored only a moment ago.
            renewer.renew_if(in_use::has_new_settings);
        }
        in_use::validate(image, config, values)
    }
}

impl Renewer {
    fn renew_if(&self, is_due: fn(&ClusterImage) -> bool) {
        let _turn = lock(&self.turn);
        let latest = lock(&self.latest).clone();
        if is_due(&latest.image) {
            in_use::renew(&latest.image, latest.is_caught_up);
        }
    }
}
