//! `ringlog bench consume`: reads existing topics, once or repeatedly.

use std::sync::Arc;

use crate::crew::{Crew, Length, deal};
use crate::error::BenchError;
use crate::fetch::{Counting, Reading, Span};
use crate::options::What;
use crate::options::{ConsumeArgs, seconds};
use crate::outcome::{Kind, Outcome, Watch};
use crate::site::Site;

pub fn run(args: &ConsumeArgs, watch: &mut Watch<'_>) -> Result<Outcome, BenchError> {
    let mut site = Site::open(&args.common, &args.topics, false, watch)?;
    let span = Span::Whole {
        repeat: args.repeat,
    };
    let counting = &Counting::plain(Kind::Consume);
    let reading = Arc::new(Reading::default());
    let lanes = site.consumers(
        &args.reading,
        args.reading.consumers,
        &span,
        counting,
        &reading,
    );
    let mut what = args.reading.describe();
    what.push(("repeat", args.repeat.to_string()));
    let length = match args.repeat {
        true => {
            what.extend(seconds(args.warm_up, args.duration));
            Length::Seconds {
                warm_up: args.warm_up,
                measured: args.duration,
            }
        }
        false => Length::Count,
    };
    let crew = Crew {
        threads: deal(&site.cores, lanes),
        kinds: vec![Kind::Consume],
        length,
        patience: site.timeout,
    };
    let measured = site.run(crew, watch)?;
    site.close("consume", what, measured, What::new())
}
