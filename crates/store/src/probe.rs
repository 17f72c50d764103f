//! Tries the store as a broker uses it, and explains a refusal.

use std::path::Path;
use std::{fs, io};

use bytes::Bytes;
use thiserror::Error;

use crate::failure::Failure;
use crate::io::random;
use crate::limits::PROBE_STEP_MAX;
use crate::objects::Objects;
use crate::settings::{Location, RemoteSettings};

pub use compat::probe;

const GOOGLE_ROLE: &str = "give the service account the role Storage Object User for the bucket";
const AZURE_KEYS: &str = "correct the account's key or the SAS token, and check that the account's firewall admits this host";

/// Words in the answers of stores, and what to do about them. The first entry with all its words counts.
#[rustfmt::skip]
const ADVICE: &[(&[&str], &str)] = &[
    (&["NoSuchBucket"], "create the bucket, or correct its name"),
    (&["InvalidAccessKeyId"], "the store does not know the key: correct rsm.config.storage.aws.access.key.id or AWS_ACCESS_KEY_ID"),
    (&["SignatureDoesNotMatch"], "correct rsm.config.storage.aws.secret.access.key or AWS_SECRET_ACCESS_KEY"),
    (&["RequestTimeTooSkewed"], "correct the clock of this host"),
    (&["AuthorizationHeaderMalformed"], "correct rsm.config.storage.s3.region or AWS_REGION"),
    (&["NotImplemented"], "if the store supports no checksum headers, set AWS_REQUEST_CHECKSUM_CALCULATION=when_required"),
    (&["redirect"], "set rsm.config.storage.s3.region or AWS_REGION to the region of the bucket"),
    (&["scope(s)"], "give this machine an access scope that may write to storage"),
    (&["AccessDenied", "storage.multipartUploads."], GOOGLE_ROLE),
    (&["AccessDenied", "storage.objects."], GOOGLE_ROLE),
    (&["AccessDenied"], "allow s3:PutObject, s3:GetObject, s3:DeleteObject, s3:AbortMultipartUpload and s3:ListBucket"),
    (&["/latest/api/token"], "no credentials were found: set rsm.config.storage.aws.access.key.id and .secret.access.key, or the AWS_* environment variables"),
    (&["AuthenticationRequired"], "correct rsm.config.storage.gcs.credentials.path, .json or GOOGLE_APPLICATION_CREDENTIALS"),
    (&["/computeMetadata/"], "no credentials were found: set rsm.config.storage.gcs.credentials.path or GOOGLE_APPLICATION_CREDENTIALS"),
    (&["ContainerNotFound"], "create the container, or correct its name"),
    (&["AuthorizationPermissionMismatch"], "allow reading, writing, deleting and listing, as the role Storage Blob Data Contributor does"),
    (&["AuthenticationFailed"], AZURE_KEYS),
    (&["AuthorizationFailure"], AZURE_KEYS),
    (&["/identity/oauth2/token"], "no credentials were found: set rsm.config.storage.azure.account.key, .sas.token or AZURE_STORAGE_ACCOUNT_KEY"),
    (&["certificate"], "add the store's CA to the CA certificates of this host"),
    (&["ermission denied"], "give the broker's user write permission on the directory"),
    (&["cannot find the region"], "set rsm.config.storage.s3.region or AWS_REGION"),
    (&["HTTP error", "GCS error"], "check rsm.config.storage.gcs.endpoint.url, and that the store is running"),
    (&["HTTP error", "MicrosoftAzure error"], "check the account's name and rsm.config.storage.azure.endpoint.url, and that the store is running"),
    (&["error sending request"], "check rsm.config.storage.s3.endpoint.url or AWS_ENDPOINT_URL, and that the store is running"),
    (&["HTTP error"], "check rsm.config.storage.s3.endpoint.url or AWS_ENDPOINT_URL, and that the store is running"),
];

/// The cause of a failure, after what to do about it.
pub fn explained(why: &Failure) -> String {
    let why = why.to_string();
    advice_for(&why).map_or(String::new(), |it| format!("{it}: ")) + &why
}

/// Searches the text, because the released [`Failure`] keeps nothing else. The result only adds a hint to a message.
fn advice_for(why: &str) -> Option<&'static str> {
    // The key of a segment has its offset in 20 digits, and the name of a topic, which may be any of those words.
    let is_key = |word: &&str| {
        word.split(|it: char| !it.is_ascii_digit())
            .any(|it| it.len() >= 20)
    };
    let said = Vec::from_iter(why.split(' ').filter(|it| !is_key(it))).join(" ");
    let advice = ADVICE
        .iter()
        .find(|it| it.0.iter().all(|word| said.contains(word)));
    advice.map(|it| it.1)
}

/// The step of a probe that has failed.
#[derive(Debug, Error)]
pub enum ProbeError {
    #[error("cannot create remote storage at {store}: {why}")]
    Create { store: String, why: io::Error },
    #[error("cannot {step} remote storage at {store}: {}", explained(.why))]
    Refused {
        step: &'static str,
        store: String,
        why: Failure,
    },
}

/// Writes, reads, lists and deletes a small object. The error says which step has failed, and what to do.
pub fn probe_store(settings: &RemoteSettings) -> Result<(), ProbeError> {
    let Location::Directory(root) = &settings.location else {
        return probe_existing(settings);
    };
    // The start creates these, perhaps as another user.
    let missing = Vec::from_iter(Path::new(root).ancestors().take_while(|it| !it.exists()));
    let created = fs::create_dir_all(root).map_err(|why| ProbeError::Create {
        store: settings.to_string(),
        why,
    });
    let probed = created.and_then(|()| probe_existing(settings));
    missing.into_iter().for_each(|it| drop(fs::remove_dir(it)));
    probed
}

fn probe_existing(settings: &RemoteSettings) -> Result<(), ProbeError> {
    let refused = |step, why| ProbeError::Refused {
        step,
        store: settings.to_string(),
        why,
    };
    let objects = Objects::open(&settings.location, 0).map_err(|why| refused("open", why))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let runtime = runtime.map_err(|why| refused("open", Failure::unavailable(&why)))?;
    let unique = u128::from_be_bytes(random::bytes());
    let key = format!("{}ringlog-check-{unique:032x}", settings.prefix);
    let content = Bytes::from(key.clone());
    let read_back = async {
        let size = objects.size(&key).await?;
        // The read of a manifest also asks for more than there is.
        let is_same = objects.get(&key, 1..size + 1).await? == content[1..];
        let other = || {
            Failure::Unavailable(
                "the data that was read back differs from the data that was written".to_owned(),
            )
        };
        is_same.then_some(()).ok_or_else(other)
    };
    // These need rights of their own.
    let upload_in_parts = async {
        let mut upload = objects.begin_upload(&key).await?;
        let sent = match upload.put_part(content.clone().into()).await {
            Ok(()) => upload.complete().await,
            Err(why) => Err(why),
        };
        if sent.is_err() {
            let _ = upload.abort().await;
        }
        sent.map(drop).map_err(|why| Failure::unavailable(&why))
    };
    let list = async { objects.list(&format!("{key}-none/")).await.map(drop) };
    let outcome = runtime.block_on(async {
        let written = in_time(objects.put(&key, content.clone())).await;
        written.map_err(|why| refused("write to", why))?;
        let read = in_time(read_back).await;
        let (uploaded, listed) = (in_time(upload_in_parts).await, in_time(list).await);
        let deleted = in_time(objects.delete(&key)).await;
        read.map_err(|why| refused("read from", why))?;
        uploaded.map_err(|why| refused("upload parts to", why))?;
        listed.map_err(|why| refused("list", why))?;
        deleted.map_err(|why| refused("delete from", why))
    });
    // A directory that hangs must not keep the answer back.
    runtime.shutdown_background();
    outcome
}

async fn in_time(step: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    let silent = |_| Failure::Unavailable(format!("no response within {PROBE_STEP_MAX:?}"));
    let done = tokio::time::timeout(PROBE_STEP_MAX, step).await;
    done.map_err(silent)?
}

mod compat {
    use crate::settings::RemoteSettings;

    /// [`probe_store`](super::probe_store), with the error as text.
    pub fn probe(settings: &RemoteSettings) -> Result<(), String> {
        super::probe_store(settings).map_err(|why| why.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_topic_brings_no_advice() {
        let key =
            "redirects-Zf0yS0VhQb6AZDfFvbQ2xA/0/00000000000000000020-WF6pRANUR7GSKtGataUxEw.log";
        let missing = Failure::Missing(key.to_owned());
        assert_eq!(explained(&missing), missing.to_string());
        let refused = Failure::Unavailable(format!("PUT http://h/old/{key} - AccessDenied"));
        assert!(explained(&refused).starts_with("allow s3:PutObject"));
    }
}
