//! The one bucket of a simulation. It delays requests, refuses them, loses its answers, and is away for a while.
//! A change that is on its way arrives even if its sender is killed or has given up.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use object_store::MultipartUpload;

use crate::failure::Failure;
use crate::io::alarm::sleep;
use crate::io::executor::{OUTSIDE, after_in};
use crate::io::{clock, random};
use crate::settings::Location;

thread_local! {
    static BUCKET: RefCell<BTreeMap<String, Bytes>> = RefCell::default();
    static AWAY_UNTIL_US: Cell<u64> = const { Cell::new(0) };
    static IS_CALM: Cell<bool> = const { Cell::new(false) };
}

/// Ends all faults.
pub fn calm() {
    IS_CALM.set(true);
}

/// All objects by their keys.
pub fn contents() -> BTreeMap<String, Bytes> {
    BUCKET.with_borrow(Clone::clone)
}

/// Lets the bucket's address lead to these objects. Returns the objects that were there.
pub fn replace_contents(objects: BTreeMap<String, Bytes>) -> BTreeMap<String, Bytes> {
    BUCKET.replace(objects)
}

fn has_fault(odds: u64) -> bool {
    !IS_CALM.get() && random::one_in(odds)
}

fn delay_us() -> u64 {
    random::below(if has_fault(50) { 8_000_000 } else { 100_000 })
}

async fn travel() -> Result<(), Failure> {
    sleep(Duration::from_micros(delay_us())).await;
    if has_fault(3000) {
        AWAY_UNTIL_US.set(clock::mono_us() + random::below(40_000_000));
    }
    match clock::mono_us() < AWAY_UNTIL_US.get() || has_fault(40) {
        true => Err(Failure::Unavailable(
            "the simulated store does not answer".to_owned(),
        )),
        false => Ok(()),
    }
}

async fn change(key: &str, bytes: Option<Bytes>) -> Result<(), Failure> {
    travel().await?;
    let (key, delay_us) = (key.to_owned(), delay_us());
    after_in(OUTSIDE, delay_us, move || {
        BUCKET.with_borrow_mut(|it| match bytes {
            Some(bytes) => it.insert(key, bytes),
            None => it.remove(&key),
        });
    });
    if has_fault(60) {
        return Err(Failure::Unavailable(
            "the simulated request has timed out".to_owned(),
        ));
    }
    sleep(Duration::from_micros(delay_us + 1000)).await;
    travel().await
}

async fn read<T>(look: impl FnOnce(&BTreeMap<String, Bytes>) -> T) -> Result<T, Failure> {
    travel().await?;
    let seen = BUCKET.with_borrow(look);
    travel().await.map(|()| seen)
}

pub(crate) struct Objects;

impl Objects {
    pub(crate) fn open(_location: &Location, _retries: usize) -> Result<Objects, Failure> {
        Ok(Objects)
    }

    pub(crate) async fn get(&self, key: &str, range: Range<u64>) -> Result<Bytes, Failure> {
        let found = read(|it| it.get(key).cloned()).await?;
        let bytes = found.ok_or_else(|| Failure::Missing(key.to_owned()))?;
        let within = |at: u64| bytes.len().min(at as usize);
        Ok(bytes.slice(within(range.start)..within(range.end)))
    }

    pub(crate) async fn size(&self, key: &str) -> Result<u64, Failure> {
        Ok(self.get(key, 0..u64::MAX).await?.len() as u64)
    }

    pub(crate) async fn put(&self, key: &str, bytes: Bytes) -> Result<(), Failure> {
        change(key, Some(bytes)).await
    }

    pub(crate) async fn begin_upload(
        &self,
        _key: &str,
    ) -> Result<Box<dyn MultipartUpload>, Failure> {
        unreachable!("simulated segments are smaller than a part")
    }

    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<String>, Failure> {
        read(|all| {
            all.keys()
                .filter(|it| it.starts_with(folder))
                .cloned()
                .collect()
        })
        .await
    }

    pub(crate) async fn folders(&self, _folder: &str) -> Result<Vec<String>, Failure> {
        unreachable!("no broker asks for them")
    }

    pub(crate) async fn delete(&self, key: &str) -> Result<(), Failure> {
        change(key, None).await
    }
}
