//! An S3 client that finds its region with its first request, so that a broker starts without asking any server.

use std::fmt;
use std::sync::Arc;

use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use hyper::Request;
use hyper::http::request::Builder;
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::client::{HttpClient, HttpConnector, HttpRequestBody, HttpResponse};
use object_store::path::Path;
use object_store::{
    ClientOptions, CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload,
    ObjectMeta, ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};
use ringlog_http::client::AnyError;
use tokio::sync::OnceCell;
use tokio::time::timeout;

use crate::http::Connector;
use crate::limits::INSTANCE_METADATA_MAX;

const DEFAULT_REGION: &str = "us-east-1";
const INSTANCE_METADATA: &str = "http://169.254.169.254";

/// It stands for the region and its domain in the URL of a bucket.
const REGION_MARK: &str = "{region}";

/// The prefixes of the regions that are not under amazonaws.com, and their domains.
const OTHER_DOMAINS: [(&str, &str); 2] = [("cn-", "amazonaws.com.cn"), ("eusc-", "amazonaws.eu")];

fn other_domain(region: &str) -> Option<&'static str> {
    let found = OTHER_DOMAINS.iter().find(|it| region.starts_with(it.0));
    found.map(|it| it.1)
}

/// Sets the region, and the endpoints that the library would look for under the wrong domain.
pub(super) fn in_region(builder: AmazonS3Builder, region: &str) -> AmazonS3Builder {
    let builder = builder.with_region(region);
    let Some(domain) = other_domain(region) else {
        return builder;
    };
    let given = |key| builder.get_config_value(&key).filter(|it| !it.is_empty());
    let is_hosted = given(Key::VirtualHostedStyleRequest).is_some_and(|it| it == "true");
    let bucket = given(Key::Bucket).filter(|_| is_hosted);
    let bucket = bucket.map_or_else(String::new, |it| format!("{it}."));
    let s3 = given(Key::S3Endpoint);
    let s3 = s3.unwrap_or_else(|| format!("https://{bucket}s3.{region}.{domain}"));
    let sts = given(Key::StsEndpoint).unwrap_or_else(|| format!("https://sts.{region}.{domain}"));
    builder
        .with_config(Key::S3Endpoint, s3)
        .with_config(Key::StsEndpoint, sts)
}

pub(super) struct RegionLookup {
    /// The instance metadata service, if it is not at its usual address.
    pub metadata: Option<String>,
    /// True if the keys come from that service. Its silence is then a failure, and no sign of a host outside EC2.
    pub has_host_keys: bool,
    /// Where to ask the bucket, which may be in another region than the host.
    pub bucket_url: Option<String>,
}

impl RegionLookup {
    pub(super) fn url_at_aws(bucket: &str) -> String {
        format!("https://s3.{REGION_MARK}/{bucket}")
    }

    async fn region(&self) -> std::result::Result<String, AnyError> {
        let client = Connector.connect(&ClientOptions::new())?;
        let metadata = self.metadata.as_deref().unwrap_or(INSTANCE_METADATA);
        let of_host = timeout(INSTANCE_METADATA_MAX, host_region(&client, metadata)).await;
        let of_host = match of_host.unwrap_or_else(|why| Err(why.into())) {
            Err(why) if self.has_host_keys => {
                return Err(format!("cannot reach {metadata}/latest/api/token: {why}").into());
            }
            found => found.ok().flatten(),
        };
        let region = of_host.unwrap_or_else(|| DEFAULT_REGION.to_owned());
        let Some(url) = &self.bucket_url else {
            return Ok(region);
        };
        // S3 names the region of a bucket also when it rejects or redirects the request.
        let domain = other_domain(&region).unwrap_or("amazonaws.com");
        let url = url.replace(REGION_MARK, &format!("{region}.{domain}"));
        let answer = send(&client, Request::head(url)).await?;
        let of_bucket = answer.headers().get("x-amz-bucket-region");
        Ok(of_bucket
            .and_then(|it| region_in(it.as_bytes()))
            .unwrap_or(region))
    }
}

async fn host_region(
    client: &HttpClient,
    metadata: &str,
) -> std::result::Result<Option<String>, AnyError> {
    let request = Request::put(format!("{metadata}/latest/api/token"));
    let request = request
        .header("x-aws-ec2-metadata-token-ttl-seconds", "60")
        .header("content-length", "0");
    let token = send(client, request).await?;
    let mut request = Request::get(format!("{metadata}/latest/meta-data/placement/region"));
    if token.status().is_success() {
        let token = token.into_body().bytes().await?;
        request = request.header("x-aws-ec2-metadata-token", &token[..]);
    }
    let answer = send(client, request).await?;
    if !answer.status().is_success() {
        return Ok(None);
    }
    Ok(region_in(&answer.into_body().bytes().await?))
}

async fn send(
    client: &HttpClient,
    request: Builder,
) -> std::result::Result<HttpResponse, AnyError> {
    Ok(client
        .execute(request.body(HttpRequestBody::empty())?)
        .await?)
}

/// The region becomes a part of a host name, and other clouds answer at the same address with other things.
fn region_in(answer: &[u8]) -> Option<String> {
    let name = std::str::from_utf8(answer).ok()?.trim();
    let is_legal = |it: char| it.is_ascii_alphanumeric() || it == '-';
    (!name.is_empty() && name.chars().all(is_legal)).then(|| name.to_owned())
}

#[derive(Clone)]
pub(super) struct RegionalStore(Arc<LazyClient>);

struct LazyClient {
    builder: AmazonS3Builder,
    lookup: RegionLookup,
    built: OnceCell<AmazonS3>,
}

impl RegionalStore {
    pub(super) fn new(builder: AmazonS3Builder, lookup: RegionLookup) -> RegionalStore {
        RegionalStore(Arc::new(LazyClient {
            builder,
            lookup,
            built: OnceCell::new(),
        }))
    }

    /// After a failure, the next request asks again.
    async fn client(&self) -> Result<&AmazonS3> {
        let build = || async {
            let region = self.0.lookup.region().await.map_err(|why| Error::Generic {
                store: "S3",
                source: format!("cannot find the region of the bucket: {why}").into(),
            })?;
            in_region(self.0.builder.clone(), &region).build()
        };
        self.0.built.get_or_try_init(build).await
    }

    fn stream<T: Send + 'static>(
        &self,
        start: impl FnOnce(&AmazonS3) -> BoxStream<'static, Result<T>> + Send + 'static,
    ) -> BoxStream<'static, Result<T>> {
        let store = self.clone();
        stream::once(async move { store.client().await.map(start) })
            .try_flatten()
            .boxed()
    }
}

impl fmt::Display for RegionalStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AmazonS3")
    }
}

/// The builder has secrets.
impl fmt::Debug for RegionalStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[async_trait::async_trait]
impl ObjectStore for RegionalStore {
    async fn put_opts(
        &self,
        key: &Path,
        bytes: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.client().await?.put_opts(key, bytes, options).await
    }

    async fn put_multipart_opts(
        &self,
        key: &Path,
        options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        self.client().await?.put_multipart_opts(key, options).await
    }

    async fn get_opts(&self, key: &Path, options: GetOptions) -> Result<GetResult> {
        self.client().await?.get_opts(key, options).await
    }

    fn delete_stream(
        &self,
        keys: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        self.stream(|client| client.delete_stream(keys))
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = prefix.cloned();
        self.stream(move |client| client.list(prefix.as_ref()))
    }

    fn list_with_offset(
        &self,
        prefix: Option<&Path>,
        offset: &Path,
    ) -> BoxStream<'static, Result<ObjectMeta>> {
        let prefix = prefix.cloned();
        let offset = offset.clone();
        self.stream(move |client| client.list_with_offset(prefix.as_ref(), &offset))
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        self.client().await?.list_with_delimiter(prefix).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.client().await?.copy_opts(from, to, options).await
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;

    use super::*;

    /// A host in eu-west-1, and S3's endpoint for that region.
    fn serve(listener: &TcpListener) {
        for mut client in listener.incoming().flatten() {
            let lines = BufReader::new(&client).lines().map_while(|it| it.ok());
            let head = Vec::from_iter(lines.take_while(|it| !it.is_empty())).join("\n");
            let (status, body) = match head.split(' ').nth(1).unwrap_or_default() {
                "/latest/api/token" => ("200 OK", "hush"),
                "/latest/meta-data/placement/region" if head.contains("hush") => {
                    ("200 OK", "eu-west-1")
                }
                "/china/latest/meta-data/placement/region" => ("200 OK", "cn-north-1"),
                "/cn-north-1.amazonaws.com.cn/far" => {
                    ("301 Moved\r\nx-amz-bucket-region: cn-northwest-1", "")
                }
                "/eu-west-1.amazonaws.com/far" => {
                    ("301 Moved\r\nx-amz-bucket-region: us-east-1", "")
                }
                _ => ("404 Not Found", ""),
            };
            let length = body.len();
            let _ = write!(
                client,
                "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            );
        }
    }

    #[test]
    fn china_has_its_own_host_names() {
        let plain = AmazonS3Builder::new().with_bucket_name("old");
        let hosted = plain.clone().with_virtual_hosted_style_request(true);
        let custom = plain.clone().with_config(Key::S3Endpoint, "http://own");
        for (builder, region, expected) in [
            (&plain, "eu-west-1", ""),
            (
                &plain,
                "cn-north-1",
                "https://s3.cn-north-1.amazonaws.com.cn",
            ),
            (
                &hosted,
                "cn-north-1",
                "https://old.s3.cn-north-1.amazonaws.com.cn",
            ),
            (&custom, "cn-north-1", "http://own"),
        ] {
            let endpoint = in_region(builder.clone(), region).get_config_value(&Key::S3Endpoint);
            assert_eq!(endpoint.unwrap_or_default(), expected);
        }
        let sts = in_region(plain, "cn-north-1").get_config_value(&Key::StsEndpoint);
        assert_eq!(sts.unwrap(), "https://sts.cn-north-1.amazonaws.com.cn");
    }

    #[test]
    fn the_region_of_the_bucket_counts_before_that_of_the_host() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || serve(&listener));
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        for (metadata, bucket, expected) in [
            ("", "far", "us-east-1"),
            ("", "silent", "eu-west-1"),
            ("/china", "far", "cn-northwest-1"),
            ("/other-cloud", "silent", "us-east-1"),
        ] {
            let lookup = RegionLookup {
                metadata: Some(format!("{url}{metadata}")),
                has_host_keys: false,
                bucket_url: Some(format!("{url}/{REGION_MARK}/{bucket}")),
            };
            assert_eq!(runtime.block_on(lookup.region()).unwrap(), expected);
        }
    }
}
