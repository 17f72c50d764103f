//! The options for Kerberos in Kafka's JVM.

use std::path::Path;

use super::Variables;
use crate::io::gssapi;
use crate::metadata::config::java::SystemProperties;

const KERBEROS_FILE: &str = "java.security.krb5.conf";

/// Gives the Kerberos library the configuration that `KAFKA_OPTS` names for Java. Call this before the first thread starts.
pub fn adopt_kerberos_file() {
    if let Some(path) = Variables::of_process().java().get(KERBEROS_FILE)
        && Path::new(path).is_file()
    {
        gssapi::set_default_configuration(path);
    }
}

/// The warnings for options without effect.
pub(super) fn notes(java: &SystemProperties) -> Vec<String> {
    let missing = java
        .get(KERBEROS_FILE)
        .filter(|it| !Path::new(it).is_file());
    let missing = missing.map(|path| {
        let place = java.place(KERBEROS_FILE);
        format!("{place} is ignored, because {path} is not a file: correct the path")
    });
    let idle = ["java.security.krb5.realm", "java.security.krb5.kdc"].into_iter();
    let idle = idle.filter(|name| java.get(name).is_some());
    let idle = idle.map(|name| {
        format!(
            "{} has no effect: set it in krb5.conf instead",
            java.place(name)
        )
    });
    missing.into_iter().chain(idle).collect()
}
