//! The changes that show a [`plan`] first. Each has one route, which returns the plan, or applies it if the request confirms it.
//!
//! | to see | look at |
//! | --- | --- |
//! | users and ACLs, and who loses or gains access | [`users`], [`acls`], [`acl_warnings`] |
//! | quotas | [`quotas`] |
//! | schemas | [`schemas`] |
//! | reassignments and leader elections | [`moves`], [`elections`] |
//! | emptying a topic | [`empty`] |

mod acl_warnings;
mod acls;
mod elections;
mod empty;
mod moves;
pub(super) mod plan;
mod quotas;
mod schemas;
mod users;

use std::sync::Arc;

use axum::Router;
use axum::routing::post;

use crate::Console;

pub(super) fn routes() -> Router<Arc<Console>> {
    Router::new()
        .route("/user/create", post(users::create))
        .route("/user/password", post(users::set_password))
        .route("/user/delete", post(users::delete))
        .route("/acl/add", post(acls::add))
        .route("/acl/remove", post(acls::remove))
        .route("/quota", post(quotas::change))
        .route("/schema/register", post(schemas::register))
        .route("/schema/settings", post(schemas::configure))
        .route("/schema/delete", post(schemas::delete))
        .route("/cluster/reassign", post(moves::reassign))
        .route("/cluster/cancel", post(moves::cancel))
        .route("/cluster/unthrottle", post(moves::unthrottle))
        .route("/cluster/elect", post(elections::elect))
        .route("/topic/empty", post(empty::empty))
}
