//! The topics that a run of `ringlog backup` does not save.

use crate::cluster::CommandError;
use crate::cluster::nodes::Cluster;
use crate::net::client::ClientError;
use crate::protocol::ErrorCode;

/// A reason for each.
#[derive(Default)]
pub(super) struct Gaps(pub Vec<String>);

impl Gaps {
    pub(super) fn told(&self) -> String {
        const SHOWN: usize = 5;
        let first = self.0[..self.0.len().min(SHOWN)].join("; ");
        match self.0.len().saturating_sub(SHOWN) {
            0 => first,
            more => format!("{first}; and {more} more"),
        }
    }

    /// `None` for a failure of this topic alone, which must not cost the others their backup.
    pub(super) fn sift<T>(
        &mut self,
        cluster: &mut Cluster,
        name: &str,
        result: Result<T, CommandError>,
    ) -> Result<Option<T>, CommandError> {
        match result {
            Err(CommandError::Client(ClientError::Unknown { kind: "topic", .. })) => {
                self.0
                    .push(format!("the topic {name} was deleted during this run"));
            }
            Err(CommandError::Client(error))
                if cluster.may_pass(&error) || error.is(ErrorCode::KafkaStorageError) =>
            {
                // The same broker probably keeps further topics offline.
                cluster.set_patience(cluster.timeout() / 10);
                self.0
                    .push(format!("{name} is left for a later run, because {error}"));
            }
            result => return result.map(Some),
        }
        Ok(None)
    }
}
