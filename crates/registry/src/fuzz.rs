//! Fuzz entries for the topic's records and for requests, on a registry in memory. The tests of the pure modules use that, too.

use std::collections::BTreeSet;

use ringlog_base::fuzz::{Parser, joined, parts, texts};
use ringlog_http::client::percent_encoded;
use serde_json::Value;

use crate::api::{Call, Level, Request};
use crate::base::TimestampMs;
use crate::fault::Result;
use crate::protocol::records::{BatchBuilder, Batches, Header};
use crate::record::{Entry, HIGHEST_ID};
use crate::state::{Ignored, State};

pub const REGISTRY: [Parser; 2] = [
    Parser {
        entry: records,
        seeds: || vec![joined(&RECORDS)],
    },
    Parser {
        entry: requests,
        seeds: || texts(&[REQUESTS]),
    },
];

const RECORDS: [&str; 8] = [
    r#"{"subject":"a","version":1,"magic":0,"keytype":"SCHEMA"}"#,
    r#"{"subject":"a","version":1,"id":1,"schema":"\"int\"","deleted":false}"#,
    r#"{"keytype":"SCHEMA","subject":":.c:b","version":2,"magic":1,"seq":7}"#,
    r#"{"id":2,"schemaType":"JSON","references":[{"name":"n","subject":"a","version":1}],"schema":"{}","ts":1}"#,
    r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
    r#"{"compatibilityLevel":"FULL","normalize":true}"#,
    r#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#,
    r#"{"subject":"a","version":1}"#,
];

const REQUESTS: &str = r#"PUT /config/a {"compatibility":"FULL","defaultMetadata":{"properties":{"p":"q"}}}
POST /subjects/a/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}"}
POST /subjects/b/versions?normalize=true {"schema":"[\"F\"]","references":[{"name":"F","subject":"a","version":1}]}
PUT /mode/:.c: {"mode":"IMPORT"}
POST /contexts/.c/subjects/a/versions {"schema":"{}","schemaType":"JSON","id":9,"version":3}
GET /schemas?subjectPrefix=:*:&offset=1&limit=2
DELETE /subjects/b/versions/latest
DELETE /subjects/b?permanent=true"#;

/// One node with its topic.
#[derive(Default)]
pub(crate) struct Model {
    pub state: State,
    pub topic: Vec<Entry>,
    /// The subjects and scopes on which the caller has no rights.
    pub forbidden: Vec<&'static str>,
}

impl Model {
    pub(crate) fn append(&mut self, entry: Entry) -> Result<(), Ignored> {
        let (mut batch, id) = (
            BatchBuilder::new(),
            entry.highest_id.map(|it| it.to_string()),
        );
        let kept = id.as_ref().map(|it| Header {
            key: HIGHEST_ID,
            value: Some(it.as_bytes()),
        });
        batch.push(
            TimestampMs(0),
            Some(&entry.key),
            entry.value.as_deref().map(str::as_bytes),
            kept.as_slice(),
        );
        self.topic.push(entry);
        let bytes = batch.build().expect("a small batch");
        let batch = Batches::new(&bytes)
            .next()
            .expect("one batch")
            .expect("a valid batch");
        let inflated = batch.inflate(usize::MAX).expect("no compression");
        let record = batch.records(&inflated).next().expect("one record");
        self.state.apply(
            &record.expect("a valid record"),
            self.topic.len() as i64 - 1,
            0,
        )
    }

    /// The answer to a line such as `PUT /config {"normalize":true}`, and the records that it needs.
    pub(crate) fn decide(&self, line: &str) -> Result<(String, Vec<Entry>)> {
        let mut words = line.splitn(3, ' ');
        let [method, target, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        let mut request = Request::new(method, target, body.to_owned().into())?;
        request.has_acls = !self.forbidden.is_empty();
        let call = Call {
            state: &self.state,
            rights: &|_, scope| !self.forbidden.contains(&scope),
            request: &request,
            level: Level::parse("BACKWARD").expect("a level"),
            cluster_id: "cluster",
            own_topics: &["_schemas".to_owned()],
        };
        call.decide().map(|it| (it.body, it.records))
    }

    pub(crate) fn ask(&mut self, line: &str) -> Result<String> {
        let (body, records) = self.decide(line)?;
        if records.is_empty() {
            return Ok(body);
        }
        for record in self.state.with_repairs(records) {
            self.append(record)
                .expect("the registry reads its own records");
        }
        Ok(body)
    }

    /// A new node, after the cleaner has come so far. Tombstones stay for a while.
    pub(crate) fn compacted(&self, end: usize, keeps_tombstones: bool) -> Model {
        let (clean, dirty) = self.topic.split_at(end);
        let mut seen = BTreeSet::new();
        let kept = clean
            .iter()
            .rev()
            .filter(|it| seen.insert(&it.key) && (keeps_tombstones || it.value.is_some()));
        let mut model = Model::default();
        for entry in Vec::from_iter(kept).into_iter().rev().chain(dirty) {
            let _ = model.append(entry.clone());
        }
        model
    }

    /// All that clients can learn about schemas and settings.
    pub(crate) fn view(&self) -> Vec<String> {
        let configs = self.state.configs().map(|it| it.0);
        let scopes = BTreeSet::from_iter(self.state.subjects("").map(|it| &**it.0).chain(configs));
        let of_scopes = scopes
            .into_iter()
            .map(percent_encoded)
            .flat_map(|it| [format!("config/{it}"), format!("mode/{it}")]);
        let of_all = [
            "schemas?subjectPrefix=:*:",
            "schemas?subjectPrefix=:*:&deleted=true",
            "contexts",
            "mode",
        ];
        let paths = of_all.map(str::to_owned).into_iter().chain(of_scopes);
        let answer = |path| {
            format!(
                "{path}: {:?}",
                self.decide(&format!("GET /{path}")).map(|it| it.0)
            )
        };
        paths.map(answer).collect()
    }
}

/// Whatever the topic has, each subject can be shown, and nothing of it is left after its removal and a compaction.
fn records(bytes: &[u8]) -> bool {
    let (mut model, mut is_accepted) = (Model::default(), true);
    for pair in parts(bytes).chunks(2) {
        let value = pair
            .get(1)
            .map(|it| String::from_utf8_lossy(it).into_owned());
        is_accepted &= model
            .append(Entry {
                value,
                ..Entry::tombstone(pair[0].to_vec())
            })
            .is_ok();
    }
    model.view();
    for subject in Vec::from_iter(model.state.subjects("").map(|it| it.0.clone())) {
        let path = format!("DELETE /subjects/{}", percent_encoded(&subject));
        let _ = model.ask(&path);
        if model.ask(&format!("{path}?permanent=true")).is_ok()
            && model.state.versions(&subject).is_empty()
        {
            assert!(
                model
                    .compacted(model.topic.len(), false)
                    .state
                    .versions(&subject)
                    .is_empty()
            );
        }
    }
    is_accepted
}

/// Each answer is JSON, and a compaction changes nothing that clients see.
fn requests(bytes: &[u8]) -> bool {
    let (mut model, mut is_accepted) = (Model::default(), true);
    for line in String::from_utf8_lossy(bytes).lines() {
        match model.ask(line) {
            Ok(body) if body.is_empty() || line.contains("/schema") => {}
            Ok(body) => drop(serde_json::from_str::<Value>(&body).expect("JSON")),
            Err(_) => is_accepted = false,
        }
    }
    assert_eq!(
        model.compacted(model.topic.len(), false).view(),
        model.view()
    );
    is_accepted
}

#[test]
fn changed_seeds_keep_the_properties() {
    ringlog_base::fuzz::try_changed_seeds(&REGISTRY, 600);
}
