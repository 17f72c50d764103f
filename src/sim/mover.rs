//! Moves partitions between the data directories of a single node, while other clients use them.

use std::path::PathBuf;
use std::rc::Rc;

use crate::io::random;
use crate::protocol::messages::alter_replica_log_dirs::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};
use crate::sim::client::{Client, Lost, has_succeeded, pause};
use crate::sim::world::World;

/// The partitions that move. Each exists for the whole simulation.
const PARTITIONS: [(&str, i32); 4] = [("topic", 0), ("topic", 1), ("topic", 2), ("unread", 0)];

/// Works until the world ends.
pub(super) async fn run(world: Rc<World>) {
    while !world.is_ending() {
        let mut client = Client::connect().await;
        while !world.is_ending() && ask(&mut client, &world.data_dirs).await.is_ok() {
            pause(20_000).await;
        }
    }
}

async fn ask(client: &mut Client, data_dirs: &[PathBuf]) -> Result<(), Lost> {
    let (name, partition) = PARTITIONS[random::below(PARTITIONS.len() as u64) as usize];
    let to = data_dirs[random::below(data_dirs.len() as u64) as usize].to_string_lossy();
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir {
            path: &to,
            topics: vec![AlterReplicaLogDirTopic {
                name,
                partitions: vec![partition],
            }],
        }],
    };
    let answer = client.call(2, &request).await?;
    let response: AlterReplicaLogDirsResponse<'_> = answer.read();
    has_succeeded(response.results[0].partitions[0].error_code);
    Ok(())
}
