//! Who may read `/metrics`, on the admin port and on the metrics ports.

use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;

use super::gate::{Caller, Denied};
use super::hosts::FOREIGN_HOST;

/// The layer around `/metrics`.
pub async fn admit(request: Request, next: Next) -> Result<Response, Denied> {
    let (head, body) = request.into_parts();
    let mut caller = Caller::anonymous(&head);
    if !caller.image.settings().has_public_metrics() {
        caller = Caller::of(&head).await?;
        caller.describes_cluster()?;
    }
    if caller.may_be_rebound(&head.headers) {
        return Err(Denied::Forbidden(FOREIGN_HOST.to_owned()));
    }
    Ok(next.run(Request::from_parts(head, body)).await)
}
