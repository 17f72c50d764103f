//! Azurite, Microsoft's emulator of Azure's storage, on the loopback address.

use std::net::SocketAddr;
use std::process::{Command, Stdio};

use super::broker::free_address;
use super::client::Program;
use super::s3::{curl, listed};
use super::{PATIENCE, deps, wait_until};

pub const ACCOUNT: &str = "ringlog";
/// The Base64 of `not-a-secret`.
pub const KEY: &str = "bm90LWEtc2VjcmV0";
/// A token with all rights, signed with that key.
pub const SAS_TOKEN: &str = "sv=2019-12-12&ss=b&srt=sco&sp=rwdlac&se=2099-01-01\
                             &sig=EmTd0eGWL6%2FNdym451oE%2FBHVI%2B8wecBrwMvdXiUCHLs%3D";

pub struct Azurite {
    address: SocketAddr,
    _process: Program,
    _home: tempfile::TempDir,
}

impl Azurite {
    /// Starts it with the empty container `old`. Without it, `test` is reported as skipped.
    pub fn start(test: &str) -> Option<Azurite> {
        let Some(program) = deps::installed("azurite/node_modules/.bin/azurite-blob") else {
            deps::skip(test, "Azurite");
            return None;
        };
        let (home, address) = (tempfile::tempdir().expect("a directory"), free_address());
        let process = Command::new(program)
            .args(["--disableTelemetry", "--inMemoryPersistence", "--silent"])
            .args([
                "--skipApiVersionCheck",
                "--blobPort",
                &address.port().to_string(),
            ])
            .env("AZURITE_ACCOUNTS", format!("{ACCOUNT}:{KEY}"))
            .current_dir(&home)
            .stdout(Stdio::null())
            .spawn();
        let azurite = Azurite {
            address,
            _process: Program(process.expect("the server starts")),
            _home: home,
        };
        wait_until("a container", PATIENCE, || azurite.ask("PUT", "").is_some());
        Some(azurite)
    }

    pub fn endpoint(&self) -> String {
        format!("http://{}/{ACCOUNT}", self.address)
    }

    pub fn keys(&self) -> Vec<String> {
        listed(&self.ask("GET", "&comp=list").expect("a list"), "<Name>")
    }

    fn ask(&self, method: &str, query: &str) -> Option<String> {
        let url = format!(
            "{}/old?restype=container{query}&{SAS_TOKEN}",
            self.endpoint()
        );
        curl(method, &url, &[])
    }
}
