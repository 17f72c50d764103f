//! What a voter must never forget of an election: the file `quorum-state` of a quorum of several.

use serde_json::Value;

use super::Quorum;
use crate::base::{LeaderEpoch, NodeId, TopicId};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ballot {
    pub epoch: LeaderEpoch,
    /// The node that has got this one's vote in the epoch.
    pub voted: Option<NodeId>,
    /// The leader of the epoch, even if it has resigned.
    pub leader: Option<NodeId>,
}

impl Ballot {
    pub const EMPTY: Ballot = Ballot {
        epoch: LeaderEpoch(0),
        voted: None,
        leader: None,
    };

    /// Reads either form of the file. `None` if it is damaged.
    pub fn parse(text: &str) -> Option<Ballot> {
        let state: Value = serde_json::from_str(text).ok()?;
        let number = |name| i32::try_from(state.get(name)?.as_i64()?).ok();
        let node = |name| number(name).map(|id| (id >= 0).then_some(NodeId(id)));
        Some(Ballot {
            epoch: LeaderEpoch(number("leaderEpoch").filter(|it| *it >= 0)?),
            voted: node("votedId")?,
            leader: node("leaderId")?,
        })
    }

    /// The text of the file. `settled` are the voters of the settings.
    pub fn format(&self, quorum: &Quorum, settled: &[NodeId]) -> String {
        // Kafka 3 goes on with an election if the file has a vote, although it has a leader.
        let voted = self.voted.filter(|_| self.leader.is_none());
        let [leader, vote] = [self.leader, voted].map(|it| it.map_or(-1, NodeId::get));
        let common = format!(
            r#""leaderId":{leader},"leaderEpoch":{},"votedId":{vote}"#,
            self.epoch
        );
        if quorum.version == 0 {
            let voters =
                Vec::from_iter(settled.iter().map(|it| format!(r#"{{"voterId":{it}}}"#))).join(",");
            return format!(
                r#"{{"clusterId":"",{common},"appliedOffset":0,"currentVoters":[{voters}],"data_version":0}}"#
            );
        }
        let known = quorum.voters().iter().find(|it| it.voter_id == vote);
        let directory = known.map_or(TopicId::ZERO, |it| it.voter_directory_id);
        format!(r#"{{{common},"votedDirectoryId":"{directory}","data_version":1}}"#)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::testing::Random;
    use crate::kraft::QuorumState;

    #[test]
    fn a_ballot_is_read_as_it_was_written_or_not_at_all() {
        let (mut random, settled) = (Random(1), [0, 1, 2].map(NodeId));
        let dynamic = Quorum::of_one(NodeId(1), TopicId([9; 16]), "C", "host", 1);
        for _ in 0..200 {
            let node = settled.get(random.below(4)).copied();
            let (voted, leader) = [(node, None), (None, node)][random.below(2)];
            let epoch = LeaderEpoch(random.below(1 << 31) as i32);
            let ballot = Ballot {
                epoch,
                voted,
                leader,
            };
            let text = ballot.format(&dynamic, &settled);
            assert_eq!(Ballot::parse(&text), Some(ballot));
            assert_eq!(Ballot::parse(&text[..random.below(text.len())]), None);
            let text = ballot.format(&Quorum::default(), &settled);
            assert_eq!(Ballot::parse(&text), Some(ballot));
            assert_eq!(QuorumState::parse(&text).unwrap().voters, settled);
        }
    }
}
