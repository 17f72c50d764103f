//! The web console, at `/` of the admin port. Its code is the crate `ringlog-console`.

use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use tokio::sync::watch;

use crate::admin::web::{Launch, Pages};
use crate::boot::preview::Preview;
use crate::cli::all_findings;
use crate::metadata::ClusterImage;
use crate::tools::advice::{Finding, Host};

/// The routes of the console. Call this on the runtime of the admin server.
pub fn routes(pages: Pages, image: watch::Receiver<Arc<ClusterImage>>) -> Router {
    ringlog_console::routes(pages, image, check_host)
}

fn check_host(launch: &Launch, data_dirs: &[PathBuf]) -> Vec<Finding> {
    let seen = Preview {
        indirect: launch.indirect.clone(),
        nofile: Some(launch.nofile),
        ..Preview::default()
    };
    all_findings(
        &seen,
        &Host { root: "/".into() },
        &launch.cores_in_use(),
        data_dirs,
    )
}
