//! The objects in a bucket or in a directory, by their keys.

use std::error::Error;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::PathBuf;

use bytes::Bytes;
use futures_util::TryStreamExt;
use hyper::StatusCode;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{
    Attribute, Attributes, GetOptions, GetResultPayload, MultipartUpload, ObjectStore,
    ObjectStoreExt, PutMultipartOptions, PutOptions, RetryError,
};
use tokio::task::spawn_blocking;

use crate::clouds::{azure, google, s3};
use crate::failure::Failure;
use crate::settings::Location;

pub(crate) struct Objects {
    store: Box<dyn ObjectStore>,
    attributes: Attributes,
    directory: Option<PathBuf>,
}

impl Objects {
    /// Asks no server. A directory must exist.
    pub(crate) fn open(location: &Location, retries: usize) -> Result<Objects, Failure> {
        let unusable = |why| Failure::unavailable(&why);
        let mut attributes = Attributes::new();
        let (store, directory): (Box<dyn ObjectStore>, _) = match location {
            Location::Directory(root) => {
                let store = LocalFileSystem::new_with_prefix(root).map_err(unusable)?;
                // The local segment goes once this copy is finished, so a power cut must leave it.
                let store = store.with_fsync(true).with_automatic_cleanup(true);
                (Box::new(store), Some(root.into()))
            }
            Location::S3(bucket) => {
                if let Some(class) = &bucket.storage_class {
                    attributes.insert(Attribute::StorageClass, class.clone().into());
                }
                (Box::new(s3(bucket, retries).map_err(unusable)?), None)
            }
            Location::Google(it) => (Box::new(google(it, retries).map_err(unusable)?), None),
            Location::Azure(it) => (Box::new(azure(it, retries).map_err(unusable)?), None),
        };
        Ok(Objects {
            store,
            attributes,
            directory,
        })
    }

    /// It is shorter if the object ends within the range.
    pub(crate) async fn get(&self, key: &str, range: Range<u64>) -> Result<Bytes, Failure> {
        let start = range.start;
        let options = GetOptions::new().with_range(Some(range));
        let got = match self.store.get_opts(&path(key)?, options).await {
            Ok(got) => got,
            Err(why) => {
                if self.is_beyond_end(key, start, &why).await {
                    return Ok(Bytes::new());
                }
                return Err(self.failure(key, why).await);
            }
        };
        let GetResultPayload::File(file, _) = got.payload else {
            return got.bytes().await.map_err(|why| Failure::unavailable(&why));
        };
        // The library is not optimized, and would clear its buffer byte by byte.
        let read = spawn_blocking(move || read_range(file, got.range)).await;
        let read = read.map_err(|why| Failure::unavailable(&why))?;
        read.map_err(|why| Failure::unavailable(&why))
    }

    /// True if a read has failed because the object ends at or before `start`.
    async fn is_beyond_end(&self, key: &str, start: u64, error: &object_store::Error) -> bool {
        if self.directory.is_some() {
            // The library does not export the type of this error.
            return self.size(key).await.is_ok_and(|size| size <= start);
        }
        http_status(error) == Some(StatusCode::RANGE_NOT_SATISFIABLE)
    }

    pub(crate) async fn size(&self, key: &str) -> Result<u64, Failure> {
        match self.store.head(&path(key)?).await {
            Ok(found) => Ok(found.size),
            Err(why) => Err(self.failure(key, why).await),
        }
    }

    /// The signature of the request covers the bytes, so S3 refuses any that have changed on the way. With the others, TLS does.
    pub(crate) async fn put(&self, key: &str, bytes: Bytes) -> Result<(), Failure> {
        let options = PutOptions::from(self.attributes.clone());
        let put = self
            .store
            .put_opts(&path(key)?, bytes.into(), options)
            .await;
        put.map(drop).map_err(|why| Failure::unavailable(&why))
    }

    pub(crate) async fn begin_upload(
        &self,
        key: &str,
    ) -> Result<Box<dyn MultipartUpload>, Failure> {
        let options = PutMultipartOptions::from(self.attributes.clone());
        let begun = self.store.put_multipart_opts(&path(key)?, options).await;
        begun.map_err(|why| Failure::unavailable(&why))
    }

    /// The keys in a folder and below it.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<String>, Failure> {
        let keys = self
            .store
            .list(Some(&path(folder)?))
            .map_ok(|it| it.location.into());
        keys.try_collect()
            .await
            .map_err(|why| Failure::unavailable(&why))
    }

    /// The names of the folders in a folder.
    pub(crate) async fn folders(&self, folder: &str) -> Result<Vec<String>, Failure> {
        let found = self.store.list_with_delimiter(Some(&path(folder)?)).await;
        let found = found
            .map_err(|why| Failure::unavailable(&why))?
            .common_prefixes;
        Ok(found
            .iter()
            .filter_map(|it| Some(it.filename()?.to_owned()))
            .collect())
    }

    /// A missing object is no error.
    pub(crate) async fn delete(&self, key: &str) -> Result<(), Failure> {
        let path = path(key)?;
        if let Some(directory) = &self.directory {
            // A write that a crash has interrupted leaves this file, which the library neither lists nor deletes.
            let draft = directory.join(format!("{path}#1"));
            let _ = spawn_blocking(|| std::fs::remove_file(draft)).await;
        }
        let Err(why) = self.store.delete(&path).await else {
            return Ok(());
        };
        match self.failure(key, why).await {
            Failure::Missing(_) => Ok(()),
            failure => Err(failure),
        }
    }

    /// A 404 may come from a proxy, or mean that the bucket is missing. So an object is missing only if a listing lacks it, too.
    async fn failure(&self, key: &str, error: object_store::Error) -> Failure {
        if !matches!(error, object_store::Error::NotFound { .. }) {
            return Failure::unavailable(&error);
        }
        if self.directory.is_some() {
            return Failure::Missing(key.to_owned());
        }
        match self.is_listed(key).await {
            Ok(false) => Failure::Missing(key.to_owned()),
            Ok(true) => Failure::Unavailable(format!(
                "the store lists {key}, but returns 404 for it: check the proxy in front of the store"
            )),
            Err(failure) => failure,
        }
    }

    /// The listing begins just before the key, so its first page decides.
    async fn is_listed(&self, key: &str) -> Result<bool, Failure> {
        let folder = path(key.rsplit_once('/').map_or("", |it| it.0))?;
        let mut before = key.chars();
        before.next_back();
        let mut listed = self
            .store
            .list_with_offset(Some(&folder), &path(before.as_str())?);
        let unavailable = |why| Failure::unavailable(&why);
        while let Some(object) = listed.try_next().await.map_err(unavailable)? {
            if object.location.as_ref() >= key {
                return Ok(object.location.as_ref() == key);
            }
        }
        Ok(false)
    }
}

/// The status of the response, if the store has sent one.
fn http_status(error: &object_store::Error) -> Option<StatusCode> {
    let mut cause: &(dyn Error + 'static) = error;
    loop {
        if let Some(failed) = cause.downcast_ref::<RetryError>() {
            return failed.status();
        }
        cause = cause.source()?;
    }
}

fn read_range(mut file: File, range: Range<u64>) -> io::Result<Bytes> {
    let mut bytes = Vec::with_capacity((range.end - range.start) as usize);
    file.seek(SeekFrom::Start(range.start))?;
    file.take(range.end - range.start).read_to_end(&mut bytes)?;
    Ok(bytes.into())
}

/// Anybody who may write the topic chooses keys. None leads out of the store.
fn path(key: &str) -> Result<Path, Failure> {
    Path::parse(key).map_err(Failure::damaged(key))
}

#[cfg(test)]
mod tests;
