//! Runs [jobs](crate::job) in child processes with limits, so that a crash or a runaway allocation fails only one request.
//!
//! A [`queue`] has threads, each thread has a [`worker`], and each worker starts a [`child`]. The queues belong to the whole
//! process, because the console and the proxy also parse schemas when the registry is off.

mod child;
mod queue;
mod worker;

use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::Instant;

use ringlog_http::gate::Caller;

use crate::fault;
use crate::job::{InputText, Job, ResultCache, SchemaInput, decode};
use crate::limits::{
    CHECK_CHILDREN, COMPILE_BACKOFF_FACTOR, COMPILE_BACKOFF_MIN, LOOKUP_CHILDREN, RECORD_CHILDREN,
};
use crate::schemas::{Origin, Result, Schema, SchemaType};
use queue::Queue;
pub(crate) use queue::{Client, Lane};
pub(crate) use worker::Worker;

/// For finding a request's schema among the stored ones, and for other formats of stored schemas.
pub(crate) static LOOKUPS: Queue = Queue::new("schema-lookup", LOOKUP_CHILDREN);
/// For compatibility checks, including the check before a registration.
pub(crate) static CHECKS: Queue = Queue::new("schema-check", CHECK_CHILDREN);
/// For the schemas that validate, encode and decode records.
pub(crate) static RECORDS: Queue = Queue::new("schema-compile", RECORD_CHILDREN);

pub(crate) static CACHE: ResultCache = ResultCache::new();

/// Call this first in `main`, and exit with the code if it returns one: the process was a child. A program that does not call
/// it cannot act as the child, so it parses schemas in its own process.
pub fn init() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next().is_some_and(|it| it == child::COMMAND) {
        return Some(child::main(arguments.next()?.to_str()?.parse().ok()?));
    }
    worker::HAS_CHILD_COMMAND.store(true, Ordering::Relaxed);
    None
}

/// The [`Schema::name`] of a text without references. It blocks. The outer error is temporary, and not the schema's fault.
pub fn name_of(
    caller: &Caller,
    kind: SchemaType,
    text: &str,
) -> fault::Result<Result<Option<String>>> {
    let job = Job::Name(SchemaInput {
        kind,
        text: InputText::Sent(text.into()),
        imports: Vec::new(),
        origin: Origin::Stored,
    });
    let key = job.key();
    if let Some(json) = CACHE.get(&key) {
        return Ok(decode(&json));
    }
    let reply = LOOKUPS.run_blocking(Lane::General(Client::of(caller)), move |worker| {
        worker.run(&job)
    })?;
    let output = reply.output.inspect(|it| CACHE.insert(key, it));
    Ok(output.and_then(|it| decode(&it)))
}

pub(crate) struct Compiled {
    pub schema: Result<Schema>,
    pub weight: usize,
    /// Set if the child died, because another attempt may succeed.
    pub expiry: Option<Expiry>,
}

#[derive(Clone, Copy)]
pub(crate) struct Expiry(Instant);

impl Expiry {
    pub(crate) fn is_ahead(self) -> bool {
        Instant::now() < self.0
    }
}

/// Parses a schema in this process, after a child of [`RECORDS`] has done the same within its limits. An error is temporary,
/// and not the schema's fault.
pub(crate) fn compile(worker: &mut Worker, input: &SchemaInput) -> fault::Result<Compiled> {
    let started = Instant::now();
    let reply = worker.run(&Job::Compile(input.clone()))?;
    let backoff = (started.elapsed() * COMPILE_BACKOFF_FACTOR).max(COMPILE_BACKOFF_MIN);
    let expiry = reply
        .output
        .is_err()
        .then(|| Expiry(Instant::now() + backoff));
    let verdict = reply.output.and_then(|it| decode::<Result<()>>(&it)?);
    let schema = verdict.and_then(|()| input.parse());
    let weight = match &schema {
        // The estimate does not see what a parser has multiplied.
        Ok(schema) => schema.weight().max(reply.grown_bytes.unwrap_or(0)),
        Err(why) => why.to_string().len(),
    };
    Ok(Compiled {
        schema,
        weight,
        expiry,
    })
}
