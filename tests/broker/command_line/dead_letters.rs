//! `ringlog dlq`. The letters are written by hand, so no test waits for a group.

use std::time::{Duration, Instant};

use kafka_protocol::messages::ApiKey;

use super::{proxy, run};
use crate::common::{Broker, Options};

/// A broker with the topics `jobs` and `dlq.jobs`.
struct Queue(Broker);

impl Queue {
    fn new(settings_of_jobs: &str) -> Queue {
        let queue = Queue(Broker::start(Options::quick_groups()));
        queue.must(format!("topic create jobs {settings_of_jobs}").trim(), "");
        let enable = "errors.deadletterqueue.group.enable=true";
        queue.must(&format!("topic create dlq.jobs -p 2 {enable}"), "");
        queue
    }

    fn run(&self, line: &str) -> String {
        run(&self.0, line, "")
    }

    fn must(&self, line: &str, input: &str) {
        let said = run(&self.0, line, input);
        assert_eq!(said.lines().last(), Some("0"), "{line}: {said}");
    }

    /// Writes letters of a group for offsets of `jobs-0`, each with its copy as JSON.
    fn letters(&self, partition: i32, group: &str, letters: &[(i64, &str)]) {
        let line = |(offset, copy): &(i64, &str)| {
            let offset = offset.to_string();
            let headers = [
                ("topic", "jobs"),
                ("partition", "0"),
                ("offset", &offset),
                ("group", group),
            ];
            let headers = headers.map(|(name, it)| format!(r#"["__dlq.errors.{name}","{it}"]"#));
            format!("{{\"value\":{copy},\"headers\":[{}]}}\n", headers.join(","))
        };
        let lines: String = letters.iter().map(line).collect();
        self.must(&format!("produce dlq.jobs --json -p {partition}"), &lines);
    }

    /// Checks the counts of a redrive: redriven, too often, gone, refused, left. Returns all that it has printed.
    #[track_caller]
    fn redrive(&self, options: &str, counts: [i32; 5]) -> String {
        let said = self.run(&format!("dlq redrive dlq.jobs {options}"));
        let row = said.lines().nth(1).unwrap_or_default().split_whitespace();
        assert!(row.flat_map(str::parse::<i32>).eq(counts), "{said}");
        said
    }

    /// The address of a proxy in whose metadata the first partition of a topic has no leader.
    fn without_leader(&self, topic: &str) -> String {
        let name = [&[topic.len() as u8 + 1], topic.as_bytes()].concat();
        proxy(&self.0, move |key, answer| {
            let at = answer.windows(name.len()).position(|it| it == name);
            if let Some(at) = at.filter(|_| key == ApiKey::Metadata as i16) {
                // The topic's id, its flag and its count of partitions; the partition's error and index.
                answer[at + name.len() + 16 + 1 + 1 + 2 + 4..][..4].fill(0xff);
            }
        })
    }
}

#[test]
fn letters_are_listed_redriven_once_and_purged() {
    let queue = Queue::new("");
    queue.must("produce jobs", "zero\none\n");
    let two = r#"{"value":"two","headers":[["trace","7"]]}"#;
    queue.must("produce jobs --json", two);
    queue.must("topic trim jobs --before 2 --yes", "");
    queue.letters(0, "g", &[(0, "null"), (1, r#""one""#), (2, "null")]);
    let mut connection = queue.0.connect();
    for (group, topic) in [("g", "dlq.jobs"), ("h", "dlq.jobs"), ("i", "dlq.typo")] {
        connection.configure(32, group, "errors.deadletterqueue.topic.name", Some(topic));
    }
    let listed = queue.run("dlq --json");
    let expected = r#"[{"groups":"g,h","letters":3,"topic":"dlq.jobs"},{"groups":"i","letters":null,"topic":"dlq.typo"}]"#;
    assert_eq!(listed.lines().next(), Some(expected));
    let shown = queue.run("dlq show dlq.jobs --group g -n 2");
    assert_eq!(shown.matches(" jobs ").count(), 2, "{shown}");
    queue.redrive("--origin other --yes", [0; 5]);
    queue.redrive("--rate 1", [2, 0, 1, 0, 0]);
    let said = queue.redrive("-n 2 --yes", [1, 0, 1, 0, 1]);
    assert!(
        said.contains("dead-letter record 0:0: the original record no longer exists"),
        "{said}"
    );
    queue.redrive("--yes", [1, 0, 0, 0, 0]);
    queue.redrive("--yes", [0; 5]);
    assert_eq!(queue.run("consume jobs"), "two\none\ntwo\n0");
    let last = queue.run("consume jobs --from 4 --json");
    let headers = r#"[["trace","7"],["__dlq.redrive.count","1"]]"#;
    assert!(last.contains(headers), "{last}");
    queue.letters(1, "g", &[(99, r#""beyond the end""#)]);
    queue.redrive("--yes", [1, 0, 0, 0, 0]);
    let refusal = queue.run("dlq purge jobs --yes");
    assert!(refusal.contains("not a dead-letter topic"), "{refusal}");
    queue.must("dlq purge dlq.jobs --yes", "");
    assert_eq!(queue.run("dlq show dlq.jobs --json"), "[]\n0");
}

#[test]
fn a_higher_limit_or_a_wider_selection_takes_only_the_rest() {
    let queue = Queue::new("");
    let looping = r#"{"value":"loops","headers":[["__dlq.redrive.count","3"]]}"#;
    queue.must("produce jobs --json", looping);
    queue.must("produce jobs", "of g\nof h\n");
    queue.letters(0, "g", &[(0, "null"), (1, "null")]);
    queue.letters(0, "h", &[(2, "null")]);
    queue.redrive("--group g --yes", [1, 1, 0, 0, 0]);
    queue.redrive("--yes", [1, 0, 0, 0, 0]);
    queue.redrive("--max-redrives 4 --yes", [1, 0, 0, 0, 0]);
    queue.redrive("--max-redrives 5 --group h --yes", [0; 5]);
    assert_eq!(queue.run("consume jobs --from 3"), "of g\nof h\nloops\n0");
}

#[test]
fn a_record_of_the_size_limit_stops_nothing() {
    let queue = Queue::new("max.message.bytes=300");
    // With the 70 bytes around it, each of these fills a batch. Only the second one can be compressed.
    let noise = (0..230u32).map(|it| char::from(b'!' + (it.pow(3) % 251 % 94) as u8));
    let records = [noise.collect(), "a".repeat(230), "small".to_owned()];
    for record in &records {
        queue.must("produce jobs", record);
    }
    queue.letters(0, "g", &[(0, "null"), (1, "null"), (2, "null")]);
    let said = queue.redrive("--yes", [2, 0, 0, 1, 0]);
    assert!(
        said.contains("dead-letter record 0:0: writing to jobs-0"),
        "{said}"
    );
    queue.must("topic set jobs max.message.bytes=400", "");
    queue.redrive("--letter 0:0 --yes", [1, 0, 0, 0, 0]);
    let [noise, same, small] = records;
    let expected = format!("{same}\n{small}\n{noise}\n0");
    assert_eq!(queue.run("consume jobs --from 3"), expected);
}

#[test]
fn a_new_topic_with_the_old_name_has_none_of_the_records() {
    let queue = Queue::new("");
    queue.must("produce jobs", "old\nold\n");
    queue.letters(0, "g", &[(0, "null"), (1, r#""old""#)]);
    queue.must("topic delete jobs --yes", "");
    let said = queue.redrive("--yes", [0, 0, 1, 0, 1]);
    assert!(said.ends_with("redrive to another topic\n1"), "{said}");
    queue.must("topic create jobs", "");
    queue.must("produce jobs", "new\nnew\n");
    queue.redrive("--letter 0:0 --yes", [0, 0, 1, 0, 0]);
    queue.redrive("--yes", [1, 0, 0, 0, 0]);
    assert_eq!(queue.run("consume jobs"), "new\nnew\nold\n0");
}

#[test]
fn partitions_without_a_leader_are_named_and_left_for_later() {
    let queue = Queue::new("");
    queue.must("produce jobs", "zero\none\n");
    queue.letters(0, "g", &[(0, "null")]);
    queue.letters(1, "g", &[(1, "null")]);
    let server = queue.without_leader("jobs");
    let said = queue.redrive(&format!("--yes -s {server}"), [0, 0, 0, 0, 2]);
    assert!(said.contains("using jobs-0 is not possible"), "{said}");
    let server = queue.without_leader("dlq.jobs");
    for command in [
        "redrive dlq.jobs --yes",
        "show dlq.jobs",
        "purge dlq.jobs --yes",
    ] {
        let said = queue.run(&format!("dlq -s {server} {command}"));
        assert!(said.ends_with("dlq.jobs-0: it has no leader\n1"), "{said}");
    }
    queue.redrive("--yes", [1, 0, 0, 0, 0]);
    assert_eq!(queue.run("consume jobs --from 2"), "one\nzero\n0");
}

#[test]
fn records_go_elsewhere_by_their_keys_and_at_a_rate() {
    let queue = Queue::new("");
    queue.must("topic create other -p 2", "");
    queue.must("produce jobs -K :", "a:even\nabc:odd\na:even\n");
    queue.letters(0, "g", &[(0, "null"), (1, "null"), (2, "null")]);
    let began = Instant::now();
    queue.redrive("--to other --rate 2 --yes", [3, 0, 0, 0, 0]);
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!(queue.run("consume other -p 1"), "odd\n0");
}
