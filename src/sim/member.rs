//! The only member of a group. It always sends its heartbeats in time, so it must never expire.

use std::rc::Rc;

use crate::protocol::ErrorCode;
use crate::protocol::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use crate::protocol::messages::join_group::{
    JoinGroupRequest, JoinGroupRequestProtocol, JoinGroupResponse,
};
use crate::protocol::messages::sync_group::{
    SyncGroupRequest, SyncGroupRequestAssignment, SyncGroupResponse,
};
use crate::sim::client::{Client, Lost, has_succeeded, pause};
use crate::sim::world::World;

/// The time after which a member expires without a heartbeat.
const SESSION_MS: i32 = 10_000;
/// The longest pause between two heartbeats.
const HEARTBEAT_MS: u64 = 3_000;

/// The only member of a group.
pub struct Member {
    world: Rc<World>,
    group: String,
    id: String,
    generation: Option<i32>,
}

impl Member {
    /// A client that is not a member yet.
    pub fn new(world: Rc<World>, number: u32) -> Member {
        Member {
            world,
            group: format!("group-{number}"),
            id: String::new(),
            generation: None,
        }
    }

    /// Stays in the group until the world ends.
    pub async fn run(mut self) {
        while !self.world.is_ending() {
            let mut client = Client::connect().await;
            while !self.world.is_ending() {
                let done = match self.generation {
                    None => self.join(&mut client).await,
                    Some(generation) => self.beat(&mut client, generation).await,
                };
                if done.is_err() {
                    break;
                }
                pause(HEARTBEAT_MS).await;
            }
        }
        self.world.leave();
    }

    async fn join(&mut self, client: &mut Client) -> Result<(), Lost> {
        let request = JoinGroupRequest {
            group_id: &self.group,
            session_timeout_ms: SESSION_MS,
            rebalance_timeout_ms: 30_000,
            member_id: &self.id,
            protocol_type: "sim",
            protocols: vec![JoinGroupRequestProtocol {
                name: "only",
                metadata: b"",
            }],
            ..JoinGroupRequest::default()
        };
        // Before the first member id, the topic of the coordinator may not exist.
        let asked = (self.world.healthy_process.get()).filter(|_| !self.id.is_empty());
        let answer = client.call(5, &request).await?;
        let response: JoinGroupResponse<'_> = answer.read();
        self.world.check_not_redirected(asked, response.error_code);
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::MemberIdRequired) => self.id = response.member_id.to_owned(),
            Some(ErrorCode::None) => {
                let id = response.member_id.to_owned();
                self.sync(client, response.generation_id, &id).await?;
                self.id = id;
            }
            // The answer to an earlier request was lost, so the client joins as a new member.
            Some(ErrorCode::UnknownMemberId) => self.id.clear(),
            _ => drop(has_succeeded(response.error_code)),
        }
        Ok(())
    }

    async fn sync(&mut self, client: &mut Client, generation: i32, id: &str) -> Result<(), Lost> {
        let request = SyncGroupRequest {
            group_id: &self.group,
            generation_id: generation,
            member_id: id,
            assignments: vec![SyncGroupRequestAssignment {
                member_id: id,
                assignment: b"all",
            }],
            ..SyncGroupRequest::default()
        };
        let asked = self.world.healthy_process.get();
        let answer = client.call(3, &request).await?;
        let response: SyncGroupResponse<'_> = answer.read();
        self.world.check_not_redirected(asked, response.error_code);
        let is_rebalancing = response.error_code == ErrorCode::RebalanceInProgress.code();
        let is_done = !is_rebalancing && has_succeeded(response.error_code);
        self.generation = is_done.then_some(generation);
        Ok(())
    }

    async fn beat(&mut self, client: &mut Client, generation: i32) -> Result<(), Lost> {
        let request = HeartbeatRequest {
            group_id: &self.group,
            generation_id: generation,
            member_id: &self.id,
            ..HeartbeatRequest::default()
        };
        let asked = self.world.healthy_process.get();
        let answer = client.call(3, &request).await?;
        let response: HeartbeatResponse = answer.read();
        self.world.check_not_redirected(asked, response.error_code);
        match ErrorCode::from_code(response.error_code) {
            // The member of a lost answer expires, and the group rebalances.
            Some(ErrorCode::RebalanceInProgress) => self.generation = None,
            _ => drop(has_succeeded(response.error_code)),
        }
        Ok(())
    }
}
