//! The released paths and signatures of the commands and of the client that they use. This file is the public module `cluster`.
//! Only other programs use it.

use std::process::ExitCode;

use ringlog_client::compat::{Answer, ClientError, Cluster};
use ringlog_client::leaders::{Place, Topic};
use ringlog_client::{self as client, admin};

use crate::commands::{self, CommandError as Typed};
pub use crate::commands::{ClusterCommand, NOT_CONFIRMED, ServerArgs};
pub use ringlog_client::compat::CommandError;

impl From<Typed> for CommandError {
    fn from(error: Typed) -> CommandError {
        match error {
            Typed::Client(error) => error.into(),
            Typed::NoServer(error) => CommandError::NoServer(error.into()),
            Typed::NotLetIn(error) => CommandError::NotLetIn(error.into()),
            Typed::Usage(why) => CommandError::Usage(why),
            Typed::Settings(why) => CommandError::Settings(why),
            Typed::Io(error) => CommandError::Io(error),
        }
    }
}

/// Defines functions that call a target and convert its error. Each line gives the type of the successful result. With `on`, the
/// function takes the released [`Cluster`] as its first parameter.
macro_rules! forward {
    ($(fn $name:ident($($arg:ident: $type:ty),*) $(on $cluster:ident)? -> $ok:ty = $target:path;)*) => {$(
        pub fn $name($($cluster: &mut Cluster,)? $($arg: $type),*) -> Result<$ok, CommandError> {
            Ok($target($(&mut $cluster.0,)? $($arg),*)?)
        }
    )*};
}

forward! {
    fn run(command: &ClusterCommand) -> ExitCode = commands::run;
}

pub mod acl {
    pub use crate::commands::acl::AclArgs;

    use super::*;

    forward! {
        fn run(args: &AclArgs) -> ExitCode = commands::acl::run;
    }

    /// Reads a name, which may end with a star.
    pub fn pattern(text: &str) -> Result<(i8, String), String> {
        commands::acl::pattern(text).map_err(|why| why.to_string())
    }
}

pub mod config {
    pub use crate::commands::configure::ConfigArgs;
    pub use ringlog_client::admin::settings::{Resource, Setting};

    use super::*;

    forward! {
        fn alter(resource: Resource<'_>, wanted: &[String]) on cluster -> commands::views::Table = commands::setting_tables::alter;
        fn check_name(text: &str) -> () = admin::settings::check_name;
        fn describe(resources: &[Resource<'_>], names: Option<&[&str]>) on cluster -> Vec<Vec<Setting>> = admin::settings::describe;
        fn describe_visible(resources: &[Resource<'_>], names: Option<&[&str]>) on cluster -> Vec<Option<Vec<Setting>>> = admin::settings::describe_visible;
        fn overrides(resource: Resource<'_>) on cluster -> Vec<Setting> = admin::settings::overrides;
        fn run(args: &ConfigArgs) -> ExitCode = commands::configure::run;
    }

    pub fn describe_each(
        cluster: &mut Cluster,
        resources: &[Resource<'_>],
        names: Option<&[&str]>,
    ) -> Result<Vec<Result<Vec<Setting>, ClientError>>, CommandError> {
        let described = admin::settings::describe_each(&mut cluster.0, resources, names)?;
        Ok(described.into_iter().map(|it| Ok(it?)).collect())
    }
}

pub mod consume {
    pub use crate::commands::consume::ConsumeArgs;

    use super::*;

    forward! {
        fn run(args: &ConsumeArgs) -> ExitCode = commands::consume::run;
    }
}

pub mod fetch {
    pub use ringlog_client::fetch::Progress;

    use super::*;

    forward! {
        fn time_of_record(topic: &Topic, partition: i32, offset: i64) on cluster -> Option<i64> = client::fetch::time_of_record;
    }

    pub fn fetch_from(
        cluster: &mut Cluster,
        topic: &Topic,
        index: i32,
        offset: i64,
    ) -> Result<Answer, ClientError> {
        let answer = client::fetch::fetch_from(&mut cluster.0, topic, index, offset)?;
        Ok(Answer(answer))
    }

    pub fn fetch_up_to(
        cluster: &mut Cluster,
        topic: &Topic,
        leader: i32,
        progress: &Progress,
        bytes_max: i32,
    ) -> Result<Answer, ClientError> {
        let answer =
            client::fetch::fetch_up_to(&mut cluster.0, topic, leader, progress, bytes_max)?;
        Ok(Answer(answer))
    }

    pub fn each_batch(
        answer: &Answer,
        on_batch: impl FnMut(i32, &crate::protocol::records::BatchView<'_>) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        client::fetch::each_batch(&answer.0, on_batch)
    }
}

pub mod group {
    pub use crate::commands::group::GroupArgs;

    use super::*;

    forward! {
        fn run(args: &GroupArgs) -> ExitCode = commands::group::run;
    }

    pub fn read_topics<'a>(
        cluster: &mut Cluster,
        places: impl Iterator<Item = &'a Place>,
    ) -> Result<Vec<Topic>, CommandError> {
        Ok(admin::groups::read_topics(&mut cluster.0, places)?)
    }
}

pub mod groups {
    pub use ringlog_client::admin::groups::{Committed, Group, lag, lags_by_topic};
}

pub mod health {
    pub use ringlog_client::admin::health::{Health, State};
}

pub mod letters {
    pub use crate::commands::dlq::args::SelectionArgs as Selection;
    pub use ringlog_client::admin::letters::{
        Extent, HEADER_BYTES, Letter, Page, Position, Queue, READ_MEMORY_BYTES, Stored,
    };

    use super::*;

    forward! {
        fn list() on cluster -> Vec<Queue> = admin::letters::list;
        fn plan_purge(name: &str) on cluster -> Extent = admin::letters::plan_purge;
        fn purge(name: &str, plan: &Extent) on cluster -> () = admin::letters::purge;
        fn read(topic: &Topic, partition: i32, from: i64) on cluster -> Option<(Vec<Stored>, i64)> = admin::letters::read;
    }

    impl Selection {
        pub fn has(&self, letter: &Letter) -> bool {
            admin::letters::Selection::from(self.clone()).has(letter)
        }
    }

    pub fn show(
        cluster: &mut Cluster,
        name: &str,
        selection: &Selection,
        from: Position,
        count: usize,
    ) -> Result<Page, CommandError> {
        let selection = selection.clone().into();
        let page = admin::letters::show(&mut cluster.0, name, &selection, from, count)?;
        Ok(page)
    }

    pub fn leader_of(topic: &Topic, partition: i32) -> Result<i32, ClientError> {
        Ok(admin::letters::leader_of(topic, partition)?)
    }

    pub fn is_refused_with(error: &CommandError, code: crate::protocol::ErrorCode) -> bool {
        matches!(error, CommandError::Client(error) if error.is(code))
    }
}

pub mod login {
    pub use crate::commands::login::read;
}

pub mod members {
    pub use ringlog_client::admin::members::Member;

    use super::*;

    pub fn members(
        cluster: &mut Cluster,
        group: &groups::Group,
    ) -> Result<Vec<Member>, ClientError> {
        Ok(admin::members::members(&mut cluster.0, group)?)
    }
}

pub mod nodes {
    pub use ringlog_client::compat::Cluster;
    pub use ringlog_client::leaders::{EARLIEST, Isolation, LATEST, Partition, Place, Topic};
}

pub mod offsets {
    pub use ringlog_client::offsets::{Offsets, places, records};
}

pub mod produce {
    pub use crate::commands::produce::ProduceArgs;
    pub use crate::protocol::partitioner::partition_of;
    pub use ringlog_client::records::{BATCH_BYTES, Headers, Line};

    use super::*;

    forward! {
        fn queues(batches: &client::records::Batches) -> writer::Queues = client::records::queues;
        fn write_one(name: &str, line: &Line) on cluster -> (i32, i64) = client::records::write_one;
        fn run(args: &ProduceArgs) -> ExitCode = commands::produce::run;
    }
}

pub mod redrive {
    pub use crate::commands::dlq::args::RedriveArgs as Order;
    pub use ringlog_client::admin::redrive::{Progress, REDRIVES_MAX, Report};

    use super::*;

    pub fn position(text: &str) -> Result<letters::Position, &'static str> {
        admin::redrive::position(text).map_err(|_| admin::redrive::InvalidPosition::MESSAGE)
    }

    pub fn redrive(
        cluster: &mut Cluster,
        order: &Order,
        on_progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<Report, CommandError> {
        let order = order.clone().into();
        let report = admin::redrive::redrive(&mut cluster.0, &order, on_progress)?;
        Ok(report)
    }
}

pub mod roster {
    pub use ringlog_client::admin::roster::{Broker, Control, Follower, Quorum};
}

pub mod sizes {
    pub use ringlog_client::admin::sizes::Disk;
}

pub mod status {
    pub use crate::commands::status::{StatusArgs, is_nearly_full};

    use super::*;

    forward! {
        fn run(args: &StatusArgs) -> ExitCode = commands::status::run;
    }
}

pub mod topic {
    pub use crate::commands::topic::TopicArgs;

    use super::*;

    forward! {
        fn create(name: &str, partitions: i32, replicas: i16, settings: &[String]) on cluster -> () = client::topics::create;
        fn grow(name: &str, partitions: i32) on cluster -> () = client::topics::grow;
        fn remove(name: &str) on cluster -> () = client::topics::remove;
        fn run(args: &TopicArgs) -> ExitCode = commands::topic::run;
    }

    pub fn delete_before(
        cluster: &mut Cluster,
        topic: &Topic,
        partition: i32,
        offset: i64,
    ) -> Result<(), ClientError> {
        client::topics::delete_before(&mut cluster.0, topic, partition, offset).map_err(Into::into)
    }
}

pub mod users {
    pub use crate::commands::users::rule;

    use super::*;

    forward! {
        fn add(server: &ServerArgs, user: &crate::net::users::NewUser) -> bool = commands::users::add;
        fn list(server: &ServerArgs) -> ExitCode = commands::users::list;
        fn remove(server: &ServerArgs, name: &str, yes: bool) -> ExitCode = commands::users::remove;
    }
}

pub mod values {
    pub use ringlog_client::values::{Position, date, duration, now_ms, size, some};

    use super::*;

    forward! {
        fn setting(text: &str) -> (String, String) = client::values::setting;
    }
}

pub mod writer {
    pub use ringlog_client::writer::{Batch, Queues, Writer, offer};
}
