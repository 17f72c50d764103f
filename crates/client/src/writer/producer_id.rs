//! The producer id of a writer. Without controllers, a broker has no ids, but may still accept writes. The writer then works
//! without an id, and asks again from time to time.

use std::time::{Duration, Instant};

use super::Writer;
use crate::base::{ProducerEpoch, ProducerId};
use crate::{ClientError, Cluster};

/// The pause between two requests for an id, while the writer works without one.
const ASKING_PAUSE: Duration = Duration::from_secs(2);

pub(super) type Producer = (ProducerId, ProducerEpoch);

const NO_PRODUCER: Producer = (ProducerId::NONE, ProducerEpoch(-1));

impl Writer {
    /// The producer for the next batches. The first request for it is retried for the cluster's patience.
    pub(super) fn producer(&mut self, cluster: &mut Cluster) -> Result<Producer, ClientError> {
        match self.known_producer(cluster) {
            Some(producer) => Ok(producer),
            None => self.adopt(cluster.retry(ask_for_id)),
        }
    }

    /// The same with a single attempt. It returns transient errors for the time `patience`, so that the caller tries again.
    pub(super) fn producer_without_sleep(
        &mut self,
        cluster: &mut Cluster,
        patience: Duration,
    ) -> Result<Producer, ClientError> {
        if let Some(producer) = self.known_producer(cluster) {
            return Ok(producer);
        }
        let since = *self.awaits_id_since.get_or_insert_with(Instant::now);
        match ask_for_id(cluster) {
            Err(error) if error.is_transient() && since.elapsed() < patience => Err(error),
            asked => self.adopt(asked),
        }
    }

    fn known_producer(&mut self, cluster: &mut Cluster) -> Option<Producer> {
        let known = self.producer?;
        if self.next_id_request.is_none_or(|it| Instant::now() < it) {
            return Some(known);
        }
        Some(self.adopt(ask_for_id(cluster)).unwrap_or(known))
    }

    /// Starts new sequences with the result of a request for an id. It fails only if the broker did not answer.
    fn adopt(&mut self, asked: Result<Producer, ClientError>) -> Result<Producer, ClientError> {
        let is_transient = asked.as_ref().is_err_and(ClientError::is_transient);
        self.next_id_request = is_transient.then(|| Instant::now() + ASKING_PAUSE);
        self.awaits_id_since = None;
        let producer = match asked {
            // The write itself says best which permission is missing.
            Err(error) if !error.is_absence() => NO_PRODUCER,
            asked => asked?,
        };
        self.sequences.clear();
        Ok(*self.producer.insert(producer))
    }
}

fn ask_for_id(cluster: &mut Cluster) -> Result<Producer, ClientError> {
    cluster.any()?.init_producer()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicI16, AtomicI64, Ordering::Relaxed};

    use super::*;
    use crate::metadata::config::PeerSecurity;
    use crate::protocol::messages::InitProducerIdResponse;
    use crate::protocol::{ErrorCode, encode_response};
    use crate::testing::mock_broker;

    const HOUR: Duration = Duration::from_secs(3600);

    /// A broker that answers InitProducerId with `code`, and with the number of such requests as the id.
    #[derive(Default)]
    struct Ids {
        code: AtomicI16,
        requests: AtomicI64,
    }

    fn refusing(code: ErrorCode) -> (Arc<Ids>, Cluster) {
        let ids = Arc::new(Ids::default());
        ids.code.store(code.code(), Relaxed);
        let shared = ids.clone();
        let address = mock_broker(move |id, version| {
            let response = InitProducerIdResponse {
                error_code: shared.code.load(Relaxed),
                producer_id: shared.requests.fetch_add(1, Relaxed) + 1,
                ..Default::default()
            };
            Some(encode_response(id, version, &response).unwrap().buf)
        });
        let mut cluster =
            Cluster::connect(&address.to_string(), 60, PeerSecurity::default()).unwrap();
        cluster.set_patience(Duration::ZERO);
        (ids, cluster)
    }

    /// Lets the pause between two requests pass.
    fn skip_pause(writer: &mut Writer) {
        writer.next_id_request = writer.next_id_request.map(|_| Instant::now());
    }

    #[test]
    fn a_writer_gets_an_id_once_the_cluster_has_ids_again() {
        let (ids, mut cluster) = refusing(ErrorCode::CoordinatorLoadInProgress);
        let mut writer = Writer::default();
        for _ in 0..2 {
            assert_eq!(writer.producer(&mut cluster).unwrap(), NO_PRODUCER);
            skip_pause(&mut writer);
        }
        writer.sequences.insert(("t".to_owned(), 0), 7);
        ids.code.store(0, Relaxed);
        let producer = writer.producer(&mut cluster).unwrap();
        assert_eq!(producer.0, ProducerId(ids.requests.load(Relaxed)));
        assert!(writer.sequences.is_empty());
        skip_pause(&mut writer);
        assert_eq!(writer.producer(&mut cluster).unwrap(), producer);
    }

    #[test]
    fn a_lasting_refusal_is_not_repeated() {
        let (ids, mut cluster) = refusing(ErrorCode::ClusterAuthorizationFailed);
        let mut writer = Writer::default();
        for _ in 0..2 {
            assert_eq!(writer.producer(&mut cluster).unwrap(), NO_PRODUCER);
            skip_pause(&mut writer);
        }
        assert_eq!(ids.requests.load(Relaxed), 1);
    }

    #[test]
    fn a_single_attempt_leaves_the_waiting_to_its_caller() {
        let (ids, mut cluster) = refusing(ErrorCode::CoordinatorLoadInProgress);
        cluster.set_patience(Duration::from_secs(1));
        let mut writer = Writer::default();
        let error = writer.producer_without_sleep(&mut cluster, HOUR);
        assert!(error.unwrap_err().is_transient());
        let producer = writer.producer_without_sleep(&mut cluster, Duration::ZERO);
        assert_eq!(producer.unwrap(), NO_PRODUCER);
        assert_eq!(ids.requests.load(Relaxed), 2);
    }
}
