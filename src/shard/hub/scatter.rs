//! Sends the parts of a request to the shards that own them, one message each. It returns the answers in the order of
//! the request.

use std::rc::Rc;

use crate::base::ShardId;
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
}
