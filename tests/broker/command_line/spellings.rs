//! Every option that takes a size or a time uses the shared parsers. Their own tests have the spellings.

use clap::CommandFactory;

use super::daily::{fails, ok};
use crate::common::broker::Kind;
use crate::common::{Broker, Options};

/// A value with a unit, for an option with this name of its value.
fn spelling(option: &str, value_name: &str) -> Option<&'static str> {
    match (option, value_name) {
        (_, "SECONDS" | "MS" | "TIME") => Some("1 min 30s"),
        (_, "BYTES" | "SIZE") => Some("1.5 Mi"),
        ("rate", _) => Some("1,000/s"),
        _ => None,
    }
}

/// Returns the number of options that were tried.
fn check_options(command: &clap::Command) -> usize {
    let mut tried = 0;
    for argument in command.get_arguments() {
        let value_name = argument.get_value_names().and_then(|it| it.first());
        let Some((option, value_name)) = argument.get_long().zip(value_name) else {
            continue;
        };
        if let Some(value) = spelling(option, value_name) {
            let alone = clap::Arg::new("value").value_parser(argument.get_value_parser().clone());
            let parsed = clap::Command::new("ringlog")
                .arg(alone)
                .try_get_matches_from(["ringlog", value]);
            assert!(
                parsed.is_ok(),
                "{} --{option}: {parsed:?}",
                command.get_name()
            );
            tried += 1;
        }
    }
    tried + command.get_subcommands().map(check_options).sum::<usize>()
}

#[test]
fn every_option_for_a_size_or_a_time_takes_units() {
    assert!(check_options(&ringlog::cli::Cli::command()) > 50);
}

#[test]
fn sizes_and_times_reach_the_broker_with_their_value() {
    let broker = &Broker::start_kind(Kind::Ringlog, Options::quick_groups());
    let created = ok(
        broker,
        "topic create orders -p 1 size=1G retention=P7D --timeout 1m30s",
        "",
    );
    assert!(
        created.contains("retention.bytes=1000000000\n")
            && created.contains("retention.ms=604800000\n"),
        "{created}"
    );
    let changed = ok(
        broker,
        "config set --node 1 leader.replication.throttled.rate=10Mi/s",
        "",
    );
    assert!(changed.contains("10485760"), "{changed}");
    assert!(ok(broker, "quota set --user ann produce=1M/s --yes --json", "").contains("1000000"));

    ok(broker, "produce orders", "a\nb\n");
    assert_eq!(ok(broker, "consume orders --from -1h30m", ""), "a\nb");
    ok(
        broker,
        "group reset shop --topic orders --to latest --yes",
        "",
    );
    ok(broker, "group reset shop --by \u{2212}1 --yes", "");
    assert_eq!(ok(broker, "consume orders --group shop", ""), "b");

    // As offsets, these would mean the end of the topic.
    fails(
        broker,
        "topic trim orders --before 1767225600 --yes",
        "write @1767225600 ",
    );
    fails(
        broker,
        "group reset shop --to 1767225600000 --yes",
        "2026-01-01T00:00:00.000Z",
    );
    assert_eq!(
        ok(
            broker,
            "consume orders --from @1767225600 --until 9999999999",
            ""
        ),
        "a\nb"
    );

    let advice = "Set ringlog.placement in the broker's server.properties, and restart the broker";
    fails(broker, "config set ringlog.placement=even", advice);
    fails(broker, "config set --node 1 ringlog.placement=even", advice);
}
