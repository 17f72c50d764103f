//! Sends the parts of a request to the shards that own them, one message each. It returns the answers in the order of
//! the request.

use std::rc::Rc;

use crate::base::{ShardId, TopicPartition};
use crate::node::calls::Question;
use crate::node::calls::shard::{Call, Reply};
use crate::protocol::ErrorCode;
use crate::shard::hub::Hub;

/// Questions of one request, for several owners.
pub(crate) struct Scatter<Q> {
    refused: Vec<(usize, ErrorCode)>,
    owners: Vec<(ShardId, Vec<usize>, Vec<Q>)>,
    len: usize,
}

impl<Q> Default for Scatter<Q> {
    fn default() -> Scatter<Q> {
        Scatter {
            refused: Vec::new(),
            owners: Vec::new(),
            len: 0,
        }
    }
}

impl<Q> Scatter<Q> {
    /// Adds a question for its owner, or an error instead of it.
    pub(crate) fn push(&mut self, question: Result<(ShardId, Q), ErrorCode>) {
        let place = self.len;
        self.len += 1;
        let (owner, question) = match question {
            Ok(question) => question,
            Err(error) => return self.refused.push((place, error)),
        };
        match self.owners.iter_mut().find(|(known, ..)| *known == owner) {
            Some((_, places, questions)) => {
                places.push(place);
                questions.push(question);
            }
            None => self.owners.push((owner, vec![place], vec![question])),
        }
    }

    /// Asks all owners at the same time. `failed` creates the answer for a part whose owner returned an error.
    pub(crate) async fn gather<A>(self, hub: &Rc<Hub>, failed: impl Fn(ErrorCode) -> A) -> Vec<A>
    where
        Vec<Q>: Question<Call = Call, Reply = Reply, Answer = Vec<A>>,
    {
        let mut answers: Vec<Option<A>> = (0..self.len).map(|_| None).collect();
        for (place, error) in self.refused {
            answers[place] = Some(failed(error));
        }
        let calls: Vec<_> = self
            .owners
            .into_iter()
            .map(|(owner, places, questions)| (hub.ask(owner, questions), places))
            .collect();
        for (pending, places) in calls {
            let answered = pending.await.unwrap_or_default();
            for (place, answer) in places.into_iter().zip(answered) {
                answers[place] = Some(answer);
            }
        }
        // An owner that is shutting down has not answered.
        answers
            .into_iter()
            .map(|answer| answer.unwrap_or_else(|| failed(ErrorCode::NotLeaderOrFollower)))
            .collect()
    }

    /// The same for questions that wait at their owner, and are safe to repeat. If a partition was handed over meanwhile, its next
    /// owner is asked. Tools would not repeat them, or only after a pause.
    pub(crate) async fn gather_after_handovers<A>(
        self,
        hub: &Rc<Hub>,
        failed: impl Fn(ErrorCode) -> A,
        partition_of: impl Fn(&Q) -> TopicPartition,
        error_of: impl Fn(&A) -> ErrorCode,
    ) -> Vec<A>
    where
        Q: Copy,
        Vec<Q>: Question<Call = Call, Reply = Reply, Answer = Vec<A>>,
    {
        let mut asked = Vec::new();
        for (owner, places, questions) in &self.owners {
            asked.extend((places.iter().zip(questions)).map(|(at, it)| (*at, *owner, *it)));
        }
        let mut since = hub.partitions.handover_count();
        let mut answers = self.gather(hub, &failed).await;
        loop {
            asked.retain_mut(|(place, owner, question)| {
                if error_of(&answers[*place]) != ErrorCode::NotLeaderOrFollower {
                    return false;
                }
                let next =
                    (hub.image()).owner_after_handover(partition_of(question), *owner, since);
                *owner = next.unwrap_or(*owner);
                next.is_some()
            });
            if asked.is_empty() {
                return answers;
            }
            since = hub.partitions.handover_count();
            let mut again = Scatter::default();
            for (_, owner, question) in &asked {
                again.push(Ok((*owner, *question)));
            }
            for ((place, ..), answer) in asked.iter().zip(again.gather(hub, &failed).await) {
                answers[*place] = answer;
            }
        }
    }
}
