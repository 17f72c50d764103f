//! `/api/bench`: one bounded run of `ringlog bench` at a time, against this broker.

mod child;
mod error;
mod link;
mod run;

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::spawn_blocking;

use super::Node;
use crate::access::{CLUSTER, Operation, ResourceType};
use crate::base::lock;
use crate::http::{Answer, Body, Failure, Json};
use crate::io::clock;
use crate::limits::BENCH_RUNS_KEPT_MAX;
use crate::metadata::ClusterImage;
use crate::protocol::ApiKey;
use crate::visitor::Visitor;
use child::Job;
use error::RunError;
use link::{Link, topic_of};
use run::{Mode, Options, Phase, Run};

/// The time between two looks whether the broker has started.
const READY_CHECK: Duration = Duration::from_millis(100);

/// The last runs, the newest first. Only that one can be under way.
#[derive(Default)]
pub(super) struct Runs {
    all: Mutex<VecDeque<Arc<Mutex<Run>>>>,
    /// Locked by whoever uses the topic.
    topic: Arc<Mutex<()>>,
}

pub(super) async fn list(
    State(node): State<Arc<Node>>,
    visitor: Visitor,
    headers: HeaderMap,
) -> Answer {
    visitor.may_describe_cluster()?;
    let defaults = Options::default();
    // The page asks each second, and has not tried anything. So a missing permission is no event for the audit log.
    let access = visitor.caller.access(ApiKey::CreateTopics);
    let needs = needs(&visitor.caller.image, defaults);
    let lacks = needs.iter().find(|it| !access.shows(it.1, it.2, &it.3));
    let lacks = lacks.map(|(_, operation, resource, name)| {
        format!("A benchmark needs the permission {operation:?} on {resource:?} {name}.")
    });
    let why_not = visitor.may_write().err().map(|it| it.why).or(lacks);
    let why_not = why_not.or_else(|| Link::of(&visitor, &headers).err().map(|it| it.to_string()));
    let runs = lock(&node.runs.all);
    Ok(Json(json!({
        "why_not": why_not,
        "defaults": defaults,
        "limits": defaults.limits(),
        "runs": Value::from_iter(runs.iter().map(|run| json!(*lock(run)))),
    })))
}

pub(super) async fn start(
    State(node): State<Arc<Node>>,
    visitor: Visitor,
    headers: HeaderMap,
    Body(options): Body<Options>,
) -> Answer {
    let caller = &visitor.caller;
    for (api, operation, resource, name) in needs(&caller.image, options) {
        caller.authorize(api, operation, resource, &name)?;
    }
    options.check().map_err(Failure::wrong)?;
    let link = Link::of(&visitor, &headers).map_err(conflict)?;
    let mut runs = lock(&node.runs.all);
    let last = runs.front().map(|run| lock(run));
    let (is_busy, last_id) = last.map_or((false, 0), |it| (it.is_under_way(), it.id));
    if is_busy {
        return Err(conflict("A benchmark is under way: wait, or stop it."));
    }
    let user = caller.principal.to_string();
    tracing::info!(target: "ringlog::console::node::bench", user, host = %caller.host(), ?options, "the console starts a benchmark");
    let run = Run {
        id: last_id + 1,
        started_ms: clock::now().wall.0,
        user,
        options,
        state: Phase::Running,
        note: None,
        samples: Vec::new(),
        totals: None,
    };
    let (answer, run) = (json!(run), Arc::new(Mutex::new(run)));
    runs.push_front(run.clone());
    runs.truncate(BENCH_RUNS_KEPT_MAX);
    let job = Job {
        run,
        options,
        link,
        launch: node.pages.launch.clone(),
    };
    let topic = node.runs.topic.clone();
    spawn_blocking(move || {
        let _topic = lock(&topic);
        job.execute();
    });
    Ok(Json(answer))
}

pub(super) async fn stop(State(node): State<Arc<Node>>, visitor: Visitor) -> Answer {
    let (api, caller) = (ApiKey::CreateTopics, &visitor.caller);
    caller.authorize(api, Operation::Alter, ResourceType::Cluster, CLUSTER)?;
    let runs = lock(&node.runs.all);
    let run = runs.front().map(|run| lock(run));
    let run = run.filter(|run| run.is_under_way());
    let mut run = run.ok_or_else(|| conflict("No benchmark is under way."))?;
    run.state = Phase::Stopping;
    Ok(Json(json!(*run)))
}

/// Deletes the topic of a run during which the broker has ended. If that needs a login, the next run does it.
pub(super) async fn remove_leftover(node: Arc<Node>, image: watch::Receiver<Arc<ClusterImage>>) {
    while !node.pages.ready.load(Relaxed) {
        tokio::time::sleep(READY_CHECK).await;
    }
    let image = image.borrow().clone();
    if image.topic(&topic_of(&image)).is_none() {
        return;
    }
    let topic = node.runs.topic.clone();
    spawn_blocking(move || {
        let _topic = lock(&topic);
        let link = Link::without_login(&image).map_err(RunError::Link);
        if let Err(why) = link.and_then(|it| it.remove_topic().map_err(RunError::Topic)) {
            let (topic, why) = (topic_of(&image), why.to_string());
            tracing::warn!(
                target: "ringlog::console::node::bench",
                topic,
                why,
                "cannot delete the topic that a console benchmark left behind: delete it manually"
            );
        }
    });
}

/// The permissions that a run needs. They are checked first, so that no run begins that cannot delete its topic.
fn needs(image: &ClusterImage, options: Options) -> Vec<(ApiKey, Operation, ResourceType, String)> {
    let on_topic = |api, operation| (api, operation, ResourceType::Topic, topic_of(image));
    let (api, cluster) = (ApiKey::CreateTopics, CLUSTER.to_owned());
    let mut needs = vec![
        (api, Operation::Alter, ResourceType::Cluster, cluster),
        on_topic(ApiKey::CreateTopics, Operation::Create),
        on_topic(ApiKey::Produce, Operation::Write),
        on_topic(ApiKey::DeleteTopics, Operation::Delete),
    ];
    needs.extend((options.mode == Mode::E2e).then(|| on_topic(ApiKey::Fetch, Operation::Read)));
    needs
}

fn conflict(why: impl ToString) -> Failure {
    Failure::new(StatusCode::CONFLICT, why)
}
