//! The options that select dead-letter records.

use std::num::NonZeroU32;

use clap::Args;
use ringlog_client::admin::letters::{Position, Selection};
use ringlog_client::admin::redrive::{Order, REDRIVES_MAX, position};

/// The dead letters that a command works on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct SelectionArgs {
    /// Select only the dead-letter records of this group.
    #[arg(long)]
    pub group: Option<String>,
    /// Select only the dead-letter records that came from this topic.
    #[arg(long, value_name = "TOPIC")]
    pub origin: Option<String>,
}

impl From<SelectionArgs> for Selection {
    fn from(SelectionArgs { group, origin }: SelectionArgs) -> Selection {
        Selection { group, origin }
    }
}

/// The letters to redrive, and how.
#[derive(Clone, Debug, Args)]
pub struct RedriveArgs {
    /// The dead-letter topic.
    pub topic: String,
    #[command(flatten)]
    pub selection: SelectionArgs,
    /// Redrive only the dead-letter record at this position, even if an earlier run has already processed it.
    #[arg(long, value_name = "PARTITION:OFFSET", value_parser = position)]
    pub letter: Option<Position>,
    /// Write to this topic instead of each record's original topic.
    #[arg(long, value_name = "TOPIC")]
    pub to: Option<String>,
    /// Write at most this number of records per second.
    #[arg(long, value_name = "N", value_parser = ringlog_client::values::whole_event_rate)]
    pub rate: Option<NonZeroU32>,
    /// Skip records that have already been redriven this many times.
    #[arg(long, value_name = "N", default_value_t = REDRIVES_MAX)]
    pub max_redrives: u32,
    /// Stop after reading this number of dead-letter records, including records that are not selected. The next run
    /// resumes from there.
    #[arg(short = 'n', long, value_name = "N")]
    pub count: Option<u64>,
    /// Apply the change. Without --yes, the command only prints its plan.
    #[arg(long)]
    pub yes: bool,
}

impl From<RedriveArgs> for Order {
    fn from(args: RedriveArgs) -> Order {
        Order {
            topic: args.topic,
            selection: args.selection.into(),
            letter: args.letter,
            to: args.to,
            rate: args.rate,
            max_redrives: args.max_redrives,
            count: args.count,
            yes: args.yes,
        }
    }
}
