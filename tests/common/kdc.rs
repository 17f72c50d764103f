//! A KDC of MIT Kerberos, with its realm in a temporary directory.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;

use super::broker::free_address;
use super::client::{self, Program};
use super::wait_for;

/// The principal of all brokers and controllers.
pub const BROKER: &str = "kafka/localhost";

pub struct Kdc {
    _process: Program,
    home: tempfile::TempDir,
}

impl Kdc {
    /// Starts a KDC with these principals. Each has a keytab of its own. `None` if Kerberos is not installed.
    pub fn start(principals: &[&str]) -> Option<Kdc> {
        if !super::deps::may_use_all() {
            return None;
        }
        let home = tempfile::tempdir().expect("a temporary directory");
        let (folder, address) = (home.path().display().to_string(), free_address());
        let settings = format!(
            "[libdefaults]\n default_realm = TEST.ORG\n udp_preference_limit = 1\n dns_lookup_kdc = false\n rdns = true\n\
             [realms]\n TEST.ORG = {{\n kdc = {address}\n kdc_listen = {address}\n kdc_tcp_listen = {address}\n \
             database_name = {folder}/database\n key_stash_file = {folder}/stash\n }}\n"
        );
        let config = format!("{folder}/krb5.conf");
        fs::write(&config, settings).expect("a writable directory");
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default());
        let command = |program: &str| {
            let found = std::env::split_paths(&path).map(|it| it.join(program));
            let mut command = Command::new(found.into_iter().find(|it| it.is_file())?);
            command
                .env("KRB5_CONFIG", &config)
                .env("KRB5_KDC_PROFILE", &config);
            Some(command)
        };
        let mut create = command("kdb5_util")?;
        create.args(["create", "-s", "-P", "master"]);
        client::tool(create, "");
        let add = |name: &&str| {
            let keytab = keytab(&folder, name);
            format!("addprinc -randkey +requires_preauth {name}\nktadd -k {keytab} {name}\n")
        };
        let mut admin = command("kadmin.local")?;
        admin.args(["-p", "admin"]);
        client::tool(admin, &principals.iter().map(add).collect::<String>());
        let process = Program::start(command("krb5kdc")?.arg("-n"), "");
        wait_for("the KDC", Duration::from_secs(60), || {
            TcpStream::connect(address).ok()
        });
        Some(Kdc {
            _process: process,
            home,
        })
    }

    pub fn keytab(&self, principal: &str) -> String {
        keytab(&self.home.path().display().to_string(), principal)
    }

    /// The environment in which programs in C and in Java use this KDC.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let folder = self.home.path().display();
        vec![
            ("KRB5_CONFIG", format!("{folder}/krb5.conf")),
            ("KRB5RCACHEDIR", folder.to_string()),
            (
                "JAVA_TOOL_OPTIONS",
                format!("-Djava.security.krb5.conf={folder}/krb5.conf"),
            ),
        ]
    }

    /// The value of `sasl.jaas.config` for a principal.
    pub fn jaas(&self, principal: &str) -> String {
        format!(
            "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true \
             keyTab=\"{}\" principal=\"{principal}@TEST.ORG\";",
            self.keytab(principal)
        )
    }
}

fn keytab(folder: &str, principal: &str) -> String {
    format!("{folder}/{}.keytab", principal.replace('/', "-"))
}
