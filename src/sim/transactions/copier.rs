//! One process of a pipeline. It consumes, produces and commits its offset in transactions, until it is fenced or crashes.

use std::collections::VecDeque;
use std::rc::Rc;

use super::ledger::{Number, Plan};
use super::reader::fetch;
use super::requests::{Ended, Session};
use super::{OUTPUTS, Pipeline};
use crate::io::random;
use crate::sim::client::pause;
use crate::sim::history::Record;

pub struct Copier {
    pipeline: Rc<Pipeline>,
    session: Session,
    /// The last committed transaction, and its offset.
    last: Option<Number>,
    offset: i64,
    /// The records of the input from that offset on.
    input: VecDeque<Record>,
}

impl Copier {
    /// Takes over the transactional id, and continues at the committed offset.
    pub async fn start(pipeline: Rc<Pipeline>) -> Copier {
        pipeline.copiers.update(|it| it + 1);
        let mut session = Session::open(pipeline.clone()).await;
        let (last, offset) = pipeline.resume(&mut session.links).await;
        Copier {
            pipeline,
            session,
            last,
            offset,
            input: VecDeque::new(),
        }
    }

    pub async fn run(mut self) {
        let world = self.pipeline.world.clone();
        let haste = 1 << random::below(6);
        while !world.is_ending() && self.transact().await.is_ok() {
            pause(world.think_ms() / haste).await;
        }
        self.pipeline.copiers.update(|it| it - 1);
    }

    /// Runs one transaction. Without new input, it still writes records and the offset.
    async fn transact(&mut self) -> Result<(), Ended> {
        let pipeline = self.pipeline.clone();
        if self.input.is_empty() {
            let place = (pipeline.topics.input, 0);
            let fetched = fetch(&mut self.session.links, place, self.offset, 0).await;
            self.input.extend(fetched.records.iter().map(|it| it.1));
        }
        let count = self.input.len().min(random::between(1, 3) as usize);
        let offset = self.offset + count as i64;
        let ledger = &pipeline.world.ledger;
        let number = ledger.borrow_mut().begin(Plan {
            pipeline: pipeline.number,
            after: self.last,
            offset,
        });
        let value: String = self.input.range(..count).map(Record::to_string).collect();
        let commits = !random::one_in(4);
        tracing::debug!(name = pipeline.name, number, commits, "began a transaction");
        self.session.begin();
        for index in 0..random::between(1, 4) {
            let record = Record {
                producer: number,
                number: index,
                is_idempotent: false,
            };
            let output = random::below(OUTPUTS.len() as u64) as usize;
            self.session.produce(output, record, &value).await?;
            stumble().await?;
        }
        if commits || random::one_in(2) {
            self.session.commit_offset(number, offset).await?;
            stumble().await?;
        }
        if commits {
            ledger.borrow_mut().allow_commit(number);
        }
        self.session.end(commits).await?;
        ledger.borrow_mut().settle(number, commits, "EndTxn");
        if commits {
            (self.last, self.offset) = (Some(number), offset);
            self.input.drain(..count);
        }
        Ok(())
    }
}

/// Sometimes the process crashes within a transaction, or stands still.
async fn stumble() -> Result<(), Ended> {
    match random::below(400) {
        0..3 => return Err(Ended),
        3 => pause(30_000).await,
        4..12 => pause(1000).await,
        _ => {}
    }
    Ok(())
}
