//! Two brokers that get the same requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::{Duration, Instant};

use ringlog::base::TopicId;
use ringlog::protocol::ApiKey;
use ringlog::protocol::messages::*;

use crate::common::Broker;
use crate::common::broker::Kind;
use crate::oracle::client::{Answer, Heard, Link, Request, request};
use crate::oracle::normalise::{Fields, Names, Tree};

/// The time limit for an answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(60);

/// A timeout that does not end while the test runs: the longest session of a classic member.
pub const NEVER_MS: i32 = 1_800_000;

/// The APIs that can list all topics, groups or transactions.
const LISTS: [ApiKey; 6] = [
    ApiKey::Metadata,
    ApiKey::DescribeTopicPartitions,
    ApiKey::DescribeLogDirs,
    ApiKey::ListConfigResources,
    ApiKey::ListGroups,
    ApiKey::ListTransactions,
];

/// The connection for scenarios that need only one.
const MAIN: &str = "main";

/// One broker, its connections, and the remembered values.
pub struct Side {
    broker: Broker,
    links: BTreeMap<&'static str, Link>,
    notes: BTreeMap<String, String>,
    names: Names,
}

impl Side {
    fn new(broker: Broker) -> Side {
        let mut names = Names::of_port(broker.address().port());
        names.alias(&broker.bootstrap(), "address");
        names.alias(&broker.data_dir().display().to_string(), "data");
        Side {
            broker,
            links: BTreeMap::new(),
            notes: BTreeMap::new(),
            names,
        }
    }

    /// A text from [`Pair::remember`]. Empty if there was no answer.
    pub fn text(&self, note: &str) -> &str {
        self.notes.get(note).map_or("", String::as_str)
    }

    /// A number from [`Pair::remember`].
    pub fn number<T: std::str::FromStr + Default>(&self, note: &str) -> T {
        self.text(note).parse().unwrap_or_default()
    }

    /// The id of a topic that [`Pair::create_topic`] has created. The empty name has no id, and every other name has an
    /// id without a topic.
    pub fn topic_id(&self, topic: &str) -> TopicId {
        match u128::from_str_radix(self.text(&id_note(topic)), 16) {
            Ok(number) => TopicId(number.to_be_bytes()),
            Err(_) if topic.is_empty() => TopicId::ZERO,
            Err(_) => TopicId([0xbb; 16]),
        }
    }

    /// The name and the id of a topic for a request. Each version has only one of them.
    pub fn name_or_id<'a>(&self, topic: &'a str, by_id: bool) -> (&'a str, TopicId) {
        match by_id {
            true => ("", self.topic_id(topic)),
            false => (topic, TopicId::ZERO),
        }
    }

    fn link(&mut self, name: &'static str) -> &mut Link {
        let address = self.broker.address();
        self.links
            .entry(name)
            .or_insert_with(|| Link::open(address))
    }

    fn call(&mut self, request: &Request) -> Heard {
        let link = self.link("setup");
        link.send(request);
        let heard = link.hear(ANSWER_LIMIT);
        if heard.answer().is_none() {
            self.links.remove("setup");
        }
        heard
    }
}

/// The answers of both brokers, in the order of [`Pair::sides`].
pub struct Answers(pub [Heard; 2]);

/// A field in which two answers differ.
#[derive(Clone, Debug)]
pub struct Difference {
    pub api: Option<ApiKey>,
    pub version: i16,
    /// A description of the request.
    pub what: String,
    /// The request itself.
    pub request: String,
    /// The field's path.
    pub path: String,
    /// The value of each side. `None` if it does not have the field.
    pub values: [Option<String>; 2],
    /// True if Kafka's answer contains UNKNOWN_SERVER_ERROR.
    pub beside_unknown_server_error: bool,
    /// True if the other answer contains another error.
    pub ringlog_refuses: bool,
}

/// The broker under test and the oracle.
pub struct Pair {
    /// The broker under test, then Apache Kafka.
    pub sides: [Side; 2],
    /// Every difference so far.
    pub differences: Vec<Difference>,
    /// The number of compared answers, and of their fields.
    pub compared: (usize, usize),
    scenario: &'static str,
    /// The names of the topics, groups and transactions that earlier scenarios have left.
    earlier: BTreeSet<String>,
    unanswered: BTreeMap<&'static str, VecDeque<(String, Request)>>,
}

impl Pair {
    /// Connects two running brokers.
    pub fn new(brokers: [Broker; 2]) -> Pair {
        Pair {
            sides: brokers.map(Side::new),
            differences: Vec::new(),
            compared: (0, 0),
            scenario: "",
            earlier: BTreeSet::new(),
            unanswered: BTreeMap::new(),
        }
    }

    /// Begins a scenario with new connections.
    pub fn begin(&mut self, scenario: &'static str) {
        self.scenario = scenario;
        self.unanswered.clear();
        for side in &mut self.sides {
            side.links.clear();
            side.broker.assert_alive();
            let lists = [
                request(
                    12,
                    &MetadataRequest {
                        topics: None,
                        ..Default::default()
                    },
                ),
                request(0, &ListGroupsRequest::default()),
                request(0, &ListTransactionsRequest::default()),
            ];
            for list in &lists {
                let tree = side.call(list).answer().map(Answer::tree);
                self.earlier.extend(tree.iter().flat_map(Tree::names));
            }
        }
    }

    /// The versions of an API that both brokers and our codec support.
    pub fn versions(&mut self, api: ApiKey) -> std::ops::RangeInclusive<i16> {
        let spec = api.spec();
        let (mut min, mut max) = (spec.min_version, spec.max_version);
        for side in &mut self.sides {
            let heard = side.call(&request(0, &ApiVersionsRequest::default()));
            let answer: ApiVersionsResponse<'_> = match heard.answer() {
                Some(answer) => answer.decode(),
                None => ApiVersionsResponse::default(),
            };
            let told = answer.api_keys.iter().find(|it| it.api_key == api.code());
            min = min.max(told.map_or(0, |it| it.min_version));
            max = max.min(told.map_or(-1, |it| it.max_version));
        }
        min..=max
    }

    /// Sends one request to both brokers and compares their answers.
    pub fn ask(&mut self, what: &str, build: impl Fn(&Side) -> Request) -> Answers {
        self.send_on(MAIN, what, build);
        self.hear_on(MAIN)
    }

    /// Like [`Pair::ask`], on the connection with this name.
    pub fn ask_on(
        &mut self,
        link: &'static str,
        what: &str,
        build: impl Fn(&Side) -> Request,
    ) -> Answers {
        self.send_on(link, what, build);
        self.hear_on(link)
    }

    /// Sends a request. [`Pair::hear_on`] compares the answers.
    pub fn send_on(&mut self, link: &'static str, what: &str, build: impl Fn(&Side) -> Request) {
        for side in &mut self.sides {
            let request = build(side);
            side.link(link).send(&request);
        }
        let shown = build(&self.sides[1]);
        let queue = self.unanswered.entry(link).or_default();
        queue.push_back((what.to_owned(), shown));
    }

    /// Sends a request without an answer.
    pub fn tell(&mut self, build: impl Fn(&Side) -> Request) {
        for side in &mut self.sides {
            let request = build(side);
            side.link(MAIN).send_raw(&request.frame);
        }
    }

    /// Waits for both answers to the oldest request on this connection, and compares them.
    pub fn hear_on(&mut self, link: &'static str) -> Answers {
        self.hear_knowing(link, |_, _| ())
    }

    /// Like [`Pair::hear_on`], but [`Pair::remember`]s a value of the answers before the comparison.
    pub fn hear_and_remember(
        &mut self,
        link: &'static str,
        note: &str,
        pick: impl Fn(&Answer) -> String,
    ) -> Answers {
        self.hear_knowing(link, |pair, answers| pair.remember(note, answers, &pick))
    }

    fn hear_knowing(&mut self, link: &'static str, learn: impl Fn(&mut Pair, &Answers)) -> Answers {
        let queue = self.unanswered.entry(link).or_default();
        let (what, asked) = queue.pop_front().expect("a request without an answer");
        let answers = Answers(self.hear_both(link, ANSWER_LIMIT));
        learn(self, &answers);
        let heard = &answers.0;
        let all = heard
            .each_ref()
            .map(|heard| self.fields_of(asked.api, heard));
        let fields = [0, 1].map(|at| all[at](&self.sides[at].names));
        self.compare(Some(asked.api), asked.version, &what, &asked.shown, fields);
        answers
    }

    /// Sends raw bytes on a new connection, and compares the reactions: any answer, the end of the connection, or
    /// silence for `limit`.
    pub fn ask_raw(&mut self, what: &str, bytes: &[u8], limit: Duration) {
        self.ask_raw_within(what, bytes, |_| limit);
    }

    /// The same with a limit for each kind of broker, if only one of them stays silent.
    pub fn ask_raw_within(&mut self, what: &str, bytes: &[u8], limit: impl Fn(Kind) -> Duration) {
        for side in &mut self.sides {
            side.links.remove("raw");
            side.link("raw").send_raw(bytes);
        }
        let ends = self.sides.each_mut().map(|side| {
            let limit = limit(side.broker.kind());
            let end = side.link("raw").hear_bytes(limit);
            side.links.remove("raw");
            Fields::from([("connection".to_owned(), end.to_owned())])
        });
        let head: String = bytes.iter().take(60).map(|b| format!("{b:02x}")).collect();
        self.compare(None, 0, what, &head, ends);
    }

    /// Remembers a value that is specific to each broker, such as a member id, under a name. Requests can use it
    /// through their [`Side`], and comparisons show it as `<name>`.
    pub fn remember(&mut self, note: &str, from: &Answers, pick: impl Fn(&Answer) -> String) {
        for (side, heard) in self.sides.iter_mut().zip(&from.0) {
            let Some(answer) = heard.answer() else {
                continue;
            };
            let text = pick(answer);
            side.names.alias(&text, note);
            side.notes.insert(note.to_owned(), text);
        }
    }

    /// True if there are new differences since `before`, a length of [`Pair::differences`].
    pub fn differed_since(&self, before: usize) -> bool {
        self.differences.len() > before
    }

    /// Repeats a request on each side until `done` returns true for its answer, without a comparison. For changes that
    /// take a different time in each broker.
    pub fn until(
        &mut self,
        what: &str,
        build: impl Fn(&Side) -> Request,
        done: impl Fn(&Answer) -> bool,
    ) {
        let deadline = Instant::now() + ANSWER_LIMIT;
        for at in [0, 1] {
            let asked = build(&self.sides[at]);
            loop {
                let heard = self.sides[at].call(&asked);
                if heard.answer().is_some_and(&done) {
                    break;
                }
                if Instant::now() > deadline {
                    self.never(at, what, &asked, &heard);
                    break;
                }
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }

    /// Creates a topic on both sides and waits until each leads all its partitions.
    pub fn create_topic(&mut self, name: &str, partitions: i32, configs: &[(&str, &str)]) {
        let configs = configs
            .iter()
            .map(|(name, value)| create_topics::CreatableTopicConfig {
                name,
                value: Some(value),
            });
        let create = request(
            7,
            &CreateTopicsRequest {
                topics: vec![create_topics::CreatableTopic {
                    name,
                    num_partitions: partitions,
                    replication_factor: 1,
                    assignments: Vec::new(),
                    configs: configs.collect(),
                }],
                timeout_ms: 10_000,
                validate_only: false,
            },
        );
        for at in [0, 1] {
            let heard = self.sides[at].call(&create);
            let created: Option<CreateTopicsResponse<'_>> = heard.answer().map(Answer::decode);
            let made = created.as_ref().and_then(|answer| answer.topics.first());
            match made.filter(|topic| topic.error_code == 0) {
                Some(topic) => self.sides[at].learn_topic(name, topic.topic_id),
                None => self.never(at, "set up a topic", &create, &heard),
            }
        }
        self.await_leaders(name, partitions);
    }

    /// Waits until both sides lead every partition of a topic. Right after the creation of a topic, Kafka's leaders may
    /// refuse requests for a short time.
    pub fn await_leaders(&mut self, name: &str, partitions: i32) {
        let latest = |index| list_offsets::ListOffsetsPartition {
            partition_index: index,
            current_leader_epoch: -1,
            timestamp: -1,
        };
        let asked = ListOffsetsRequest {
            replica_id: -1,
            topics: vec![list_offsets::ListOffsetsTopic {
                name,
                partitions: (0..partitions).map(latest).collect(),
            }],
            ..ListOffsetsRequest::default()
        };
        self.until(
            "lead a topic",
            |_| request(4, &asked),
            |answer| {
                let answer: ListOffsetsResponse<'_> = answer.decode();
                let mut found = answer.topics.iter().flat_map(|topic| &topic.partitions);
                found.all(|partition| partition.error_code == 0)
            },
        );
    }

    /// Waits until both sides have forgotten a topic. Kafka's metadata shows a deletion a short time later.
    pub fn await_gone(&mut self, name: &str) {
        self.until(
            "await that a topic is gone",
            |_| about(name),
            |answer| {
                let answer: MetadataResponse<'_> = answer.decode();
                answer.topics.first().is_some_and(|it| it.error_code != 0)
            },
        );
    }

    /// Learns the id of a topic on each side from Metadata.
    pub fn learn_topic(&mut self, name: &str) {
        for side in &mut self.sides {
            let heard = side.call(&about(name));
            let answer: Option<MetadataResponse<'_>> = heard.answer().map(Answer::decode);
            if let Some(topic) = answer.as_ref().and_then(|answer| answer.topics.first()) {
                side.learn_topic(name, topic.topic_id);
            }
        }
    }

    fn hear_both(&mut self, link: &'static str, limit: Duration) -> [Heard; 2] {
        let heard = self
            .sides
            .each_mut()
            .map(|side| side.link(link).hear(limit));
        if heard.iter().any(|heard| heard.answer().is_none()) {
            self.unanswered.remove(link);
            for side in &mut self.sides {
                side.links.remove(link);
            }
        }
        heard
    }

    fn fields_of(&self, api: ApiKey, heard: &Heard) -> impl Fn(&Names) -> Fields + use<> {
        let mut tree = heard.answer().map(Answer::tree);
        if let Some(tree) = tree.as_mut().filter(|_| LISTS.contains(&api)) {
            tree.omit(&self.earlier);
        }
        let end = match heard {
            Heard::Answer(_) => "answered",
            Heard::Closed => "closed",
            Heard::Silence => "silent",
        };
        move |names| {
            let mut fields = tree
                .as_ref()
                .map(|tree| names.fields(tree))
                .unwrap_or_default();
            fields.insert("connection".to_owned(), end.to_owned());
            fields
        }
    }

    fn compare(
        &mut self,
        api: Option<ApiKey>,
        version: i16,
        what: &str,
        asked: &str,
        said: [Fields; 2],
    ) {
        let [ours, theirs] = &said;
        self.compared.0 += 1;
        self.compared.1 += ours.len().max(theirs.len());
        let mut found = BTreeMap::new();
        for path in ours.keys().chain(theirs.keys()) {
            let values = [ours.get(path), theirs.get(path)];
            if values[0] != values[1] {
                let place = lone_element(path, [ours, theirs]).unwrap_or(path);
                found.insert(place, said.each_ref().map(|fields| value_at(fields, place)));
            }
        }
        let beside_unknown_server_error = errors(theirs).any(|error| error.starts_with("-1 "));
        let ringlog_refuses = errors(ours).any(|error| !error.starts_with("0 "));
        for (path, values) in found {
            self.differences.push(Difference {
                api,
                version,
                what: format!("{}: {what}", self.scenario),
                request: asked.to_owned(),
                path: path.to_owned(),
                values,
                beside_unknown_server_error,
                ringlog_refuses,
            });
        }
    }

    fn never(&mut self, at: usize, what: &str, asked: &Request, heard: &Heard) {
        let mut values = [Some("done".to_owned()), Some("done".to_owned())];
        values[at] = Some(match heard.answer() {
            Some(answer) => format!("{:?}", self.sides[at].names.fields(&answer.tree())),
            None => format!("{heard:?}"),
        });
        self.differences.push(Difference {
            api: Some(asked.api),
            version: asked.version,
            what: format!("{}: {what}", self.scenario),
            request: asked.shown.clone(),
            path: "in time".to_owned(),
            values,
            beside_unknown_server_error: false,
            ringlog_refuses: false,
        });
    }
}

impl Side {
    fn learn_topic(&mut self, name: &str, id: TopicId) {
        self.names.alias(&id.to_string(), &format!("id of {name}"));
        let number = u128::from_be_bytes(id.0);
        self.notes.insert(id_note(name), format!("{number:032x}"));
    }
}

fn id_note(topic: &str) -> String {
    format!("id of {topic}")
}

/// The outermost list element around `path` that one side does not have.
fn lone_element<'a>(path: &'a str, said: [&Fields; 2]) -> Option<&'a str> {
    let ends = path.match_indices(']').map(|(at, _)| &path[..=at]);
    let is_lone = |place: &&str| {
        let under = |fields: &Fields| fields.keys().any(|path| path.starts_with(place));
        under(said[0]) != under(said[1])
    };
    ends.into_iter().find(is_lone)
}

/// The error codes in an answer.
fn errors(fields: &Fields) -> impl Iterator<Item = &str> {
    let errors = fields
        .iter()
        .filter(|(path, _)| path.ends_with("error_code"));
    errors.map(|(_, error)| error.as_str())
}

/// The value of a field, or all fields of an element.
fn value_at(fields: &Fields, place: &str) -> Option<String> {
    if let Some(value) = fields.get(place) {
        return Some(value.clone());
    }
    let below = fields.iter().filter_map(|(path, value)| {
        let rest = path.strip_prefix(place)?;
        Some(format!("{}={value}", rest.trim_start_matches('.')))
    });
    let all: Vec<String> = below.collect();
    (!all.is_empty()).then(|| all.join(", "))
}

/// Requests the metadata of one topic, without creating it.
fn about(topic: &str) -> Request {
    let asked = MetadataRequest {
        topics: Some(vec![metadata::MetadataRequestTopic {
            name: Some(topic),
            ..Default::default()
        }]),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    };
    request(10, &asked)
}
