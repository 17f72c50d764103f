//! The results of jobs. A decision never runs a job, because it holds the lock on the state. It lists the jobs whose results
//! are missing, and is repeated after they have run.

use std::collections::{BTreeMap, HashMap};
use std::mem::{discriminant, take};
use std::sync::{Arc, Mutex};

use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::{Job, JobKey, JobOutput};
use crate::base::lock;
use crate::limits::{JOBS_PER_ROUND_MAX, RESULT_CACHE_BYTES_MAX, WAITING_BYTES_MAX};
use crate::schemas::{Error, Result};

/// The results for one request.
#[derive(Default)]
pub(crate) struct JobResults {
    pub cache: Option<&'static ResultCache>,
    known: HashMap<JobKey, JobOutput>,
    missing: Vec<(JobKey, Job)>,
}

impl JobResults {
    /// `None` if the job has not run yet. The decision is then discarded, so it may continue with any placeholder.
    pub(crate) fn get<T: DeserializeOwned>(&mut self, job: Job) -> Option<Result<T>> {
        // A placeholder can lead to jobs that the real result would not need. Only loops over stored schemas list several.
        if let Some((_, first)) = self.missing.first()
            && (discriminant(first) != discriminant(&job)
                || !matches!(
                    job,
                    Job::Reprint(_) | Job::Fingerprint(..) | Job::Convert(..)
                )
                || self.missing.len() >= JOBS_PER_ROUND_MAX)
        {
            return None;
        }
        let key = job.key();
        if let Some(output) = self.known.get(&key) {
            return Some(output.as_deref().map_err(Error::clone).and_then(decode));
        }
        let cached = self.cache.and_then(|it| it.get(&key));
        if cached.is_none() && self.missing.iter().all(|it| it.0 != key) {
            self.missing.push((key, job));
        }
        cached.map(|it| decode(&it))
    }

    /// The same with an error as the placeholder.
    pub(crate) fn require<T: DeserializeOwned>(&mut self, job: Job) -> Result<T> {
        self.get(job)
            .unwrap_or_else(|| Err(Error::Invalid("it is not parsed yet".to_owned())))
    }

    pub(crate) fn take_missing(&mut self) -> Vec<(JobKey, Job)> {
        take(&mut self.missing)
    }

    pub(crate) fn insert(&mut self, key: JobKey, job: &Job, output: JobOutput) {
        if let (
            Some(cache),
            Job::Print { .. } | Job::Fingerprint(..) | Job::Convert(..),
            Ok(json),
        ) = (self.cache, job, &output)
        {
            cache.insert(key, json);
        }
        self.known.insert(key, output);
    }

    pub(crate) fn len_bytes(&self) -> usize {
        self.known.values().map(output_bytes).sum()
    }

    /// Call this before the request waits. The jobs run again if their results are still needed.
    pub(crate) fn drop_large(&mut self) {
        let mut room = WAITING_BYTES_MAX;
        self.known.retain(|_, output| {
            let rest = room.checked_sub(output_bytes(output));
            room = rest.unwrap_or(room);
            rest.is_some()
        });
    }
}

fn output_bytes(output: &JobOutput) -> usize {
    match output {
        Ok(json) => json.get().len(),
        Err(Error::Invalid(why) | Error::TooLarge(why)) => why.len(),
    }
}

pub(crate) fn decode<T: DeserializeOwned>(json: &RawValue) -> Result<T> {
    serde_json::from_str(json.get()).map_err(|why| Error::Invalid(why.to_string()))
}

/// Results that requests share, so that a repeated lookup runs no job. When it is full, arbitrary entries are evicted.
pub(crate) struct ResultCache(Mutex<(BTreeMap<JobKey, Arc<RawValue>>, usize)>);

impl ResultCache {
    pub(crate) const fn new() -> ResultCache {
        ResultCache(Mutex::new((BTreeMap::new(), 0)))
    }

    pub(crate) fn get(&self, key: &JobKey) -> Option<Arc<RawValue>> {
        let cache = lock(&self.0);
        cache.0.get(key).cloned()
    }

    pub(crate) fn insert(&self, key: JobKey, json: &RawValue) {
        const ENTRY_BYTES: usize = 128;
        let weight = |it: &RawValue| ENTRY_BYTES + it.get().len();
        let mut cache = lock(&self.0);
        let (all, bytes) = &mut *cache;
        // One huge schema must not evict all others.
        if weight(json) > RESULT_CACHE_BYTES_MAX / 8 || all.contains_key(&key) {
            return;
        }
        *bytes += weight(json);
        // Keys are hashes, so the successor of the new key is a random entry.
        while *bytes > RESULT_CACHE_BYTES_MAX
            && let Some((&evicted, _)) = all.range(key..).next().or(all.first_key_value())
        {
            *bytes -= all.remove(&evicted).map_or(0, |it| weight(&it));
        }
        all.insert(key, json.to_owned().into());
    }
}

#[test]
fn the_cache_stays_within_its_limit() {
    let cache = ResultCache::new();
    let json = super::encode(&"x".repeat(RESULT_CACHE_BYTES_MAX / 10)).unwrap();
    for key in (0..30).map(super::sha256) {
        cache.insert(key, &json);
        assert!(cache.get(&key).is_some());
    }
    assert_eq!(cache.0.lock().unwrap().0.len(), 9);
}
