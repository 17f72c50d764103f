//! CreatePartitions.

use super::super::create_partitions::PartitionsResult;
use super::*;

fn increase(topic: &str, count: i32, assignments: Option<&[&[i32]]>) -> CreatePartitions {
    let nodes = |brokers: &&[i32]| brokers.iter().copied().map(NodeId).collect();
    CreatePartitions {
        topic: topic.to_owned(),
        count,
        assignments: assignments.map(|all| all.iter().map(nodes).collect()),
    }
}

fn grow(image: &ClusterImage, topics: &[CreatePartitions]) -> Outcome<Vec<PartitionsResult>> {
    create_partitions(image, topics, false, &mut Mutations::unlimited())
}

#[test]
fn partitions_are_added() {
    let before = image();
    for request in [
        increase("t", 5, None),
        increase("t", 5, Some(&[&[1], &[1]])),
    ] {
        let outcome = grow(&before, std::slice::from_ref(&request));
        assert_eq!(outcome.result, [("t".to_owned(), Ok(()))]);
        let after = applied(&before, &outcome.records);
        assert_eq!(after.topic("t").expect("it is there").partitions.len(), 5);
        let only_said = create_partitions(&before, &[request], true, &mut Mutations::unlimited());
        assert_eq!(
            (only_said.result, only_said.records),
            (outcome.result, Vec::new())
        );
    }
}

#[test]
fn partitions_that_cannot_be_added_are_told_in_kafkas_words() {
    use ErrorCode as E;
    let check = |request: CreatePartitions, expected: ApiError| {
        let outcome = grow(&image(), &[request]);
        assert_eq!(outcome.result[0].1, Err(expected));
        assert!(outcome.records.is_empty());
    };
    let fewer = |count: i32| {
        let message =
            format!("The topic t currently has 3 partition(s); {count} would not be an increase.");
        check(
            increase("t", count, None),
            ApiError::new(E::InvalidPartitions, message),
        );
    };
    fewer(2);
    fewer(-1);
    let same = ApiError::new(E::InvalidPartitions, "Topic already has 3 partition(s).");
    check(increase("t", 3, None), same);
    check(
        increase("nope", 3, None),
        ApiError::bare(E::UnknownTopicOrPartition),
    );
    let excessive = "Unable to perform excessively large batch operation.";
    check(
        increase("t", 20_000, None),
        ApiError::new(E::PolicyViolation, excessive),
    );
    let wrong = |assignments: &[&[i32]], message: &str| {
        let expected = ApiError::new(E::InvalidReplicaAssignment, message);
        check(increase("t", 5, Some(assignments)), expected);
    };
    wrong(
        &[&[1]],
        "Attempted to add 2 additional partition(s), but only 1 assignment(s) were specified.",
    );
    wrong(
        &[&[1], &[7]],
        "The manual partition assignment includes broker 7, but no such broker is registered.",
    );
    wrong(
        &[&[1], &[]],
        "The manual partition assignment includes an empty replica list.",
    );
}

#[test]
fn a_topic_that_stands_twice_gets_no_partitions() {
    let twice = [
        increase("t", 4, None),
        increase("t", 5, None),
        increase("a.b", 2, None),
    ];
    let outcome = grow(&image(), &twice);
    let duplicate = ApiError::new(ErrorCode::InvalidRequest, "Duplicate topic name.");
    assert_eq!(
        outcome.result,
        [("t".to_owned(), Err(duplicate)), ("a.b".to_owned(), Ok(()))]
    );
    assert_eq!(outcome.records.len(), 1);
}

#[test]
fn internal_topics_keep_their_partitions() {
    let before = image();
    let made = auto_create(&before, &["__consumer_offsets"], &[id(9)]);
    let with_offsets = applied(&before, &made.records);
    let more = increase("__consumer_offsets", 100, None);
    let outcome = grow(&with_offsets, &[more]);
    let message = "The internal topic __consumer_offsets must keep its 50 partition(s): with another number, \
                   groups would lose their committed offsets.";
    let refusal = ApiError::new(ErrorCode::InvalidPartitions, message);
    assert_eq!(
        outcome.result,
        [("__consumer_offsets".to_owned(), Err(refusal))]
    );
    assert!(outcome.records.is_empty());
}
