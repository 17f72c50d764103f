use std::fs;
use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;
use crate::metadata::config::{Logins, PeerSecurity, Place};
use crate::sasl::Mechanism;
use crate::sasl::jaas::{KERBEROS_MODULE, OAUTH_MODULE, PLAIN_MODULE, SCRAM_MODULE};

const NAMED: &str = "-Djava.security.auth.login.config=@/jaas";
const PLAIN: &str = "listeners=SASL_PLAINTEXT://:1\nsasl.enabled.mechanisms=PLAIN\n";
/// A listener that uses TLS and SASL, and so needs their secrets.
const PROTECTED: &str =
    "\nlisteners=SASL_SSL://:1\nsasl.enabled.mechanisms=SCRAM-SHA-256\nssl.keystore.location=k";
const PROVIDERS: &str = "config.providers=e,f, d,vault\n\
    config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
    config.providers.e.param.allowlist.pattern=^OUR_.*\n\
    config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
    config.providers.f.param.allowed.paths=@/open\n\
    config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
    config.providers.d.param.allowed.paths=@/open\n\
    config.providers.vault.class=com.example.Vault\n";

/// A directory with files, and an environment. In all texts, `@/` stands for the directory, and `@.` for the package
/// of a login module.
struct Host(TempDir, Variables);

impl Host {
    fn with(files: &[(&str, &str)], variables: &[(&str, &str)]) -> Host {
        let mut host = Host(tempfile::tempdir().unwrap(), Variables::default());
        for (name, text) in files {
            let path = host.0.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, host.filled(text)).unwrap();
        }
        for (name, value) in variables {
            let value = host.filled(value);
            host.1.set(name, value);
        }
        host
    }

    fn with_jaas(text: &str) -> Host {
        Host::with(&[("jaas", text)], &[("KAFKA_OPTS", NAMED)])
    }

    fn filled(&self, text: &str) -> String {
        let modules = [PLAIN_MODULE, SCRAM_MODULE, OAUTH_MODULE, KERBEROS_MODULE];
        let text = modules.iter().fold(text.to_owned(), |text, module| {
            text.replace(&format!("@.{}", module.rsplit('.').next().unwrap()), module)
        });
        text.replace("@/", &format!("{}/", self.0.path().display()))
    }

    /// The settings and the warnings, or the errors.
    fn broker(&self, text: &str) -> Result<(BrokerConfig, String), String> {
        let mut given =
            parse_properties(Path::new("s"), &self.filled(text)).map_err(|why| why.to_string())?;
        let provided = provide(&mut given, &self.1).map_err(|all| all.join("\n"))?;
        let parsed = parse(Path::new("s"), &mut given, &self.1).map_err(|all| all.join("\n"))?;
        Ok((parsed.config, [provided, parsed.notes].concat().join("\n")))
    }

    fn client(&self, text: &str) -> Result<PeerSecurity, String> {
        let file = self.0.path().join("client");
        fs::write(&file, self.filled(text)).unwrap();
        let (security, _) = client::load(&file, &self.1).map_err(|why| why.to_string())?;
        Ok(security)
    }
}

fn logins<'a>(config: &'a BrokerConfig, listener: &str) -> &'a Logins {
    config.security(listener).unwrap().logins.as_ref().unwrap()
}

#[test]
fn the_reporter_of_cruise_control_gets_its_secrets_as_a_client_does() {
    use crate::metadata::config::table::cruise_control::{PRODUCER_PREFIX, REPORTER_CLASS};
    let jaas = "KafkaClient { @.PlainLoginModule required username=u password=filed; };";
    let variables = [("KAFKA_OPTS", NAMED), ("OUR_PASSWORD", "provided")];
    let host = Host::with(&[("jaas", jaas)], &variables);
    let password = |class: &str, line: &str| {
        let lines = ["security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", line];
        let own = lines.map(|it| format!("{PRODUCER_PREFIX}{it}")).join("\n");
        let text = format!("{PROVIDERS}metric.reporters={class}\n{own}");
        host.broker(&text).map(|(config, _)| {
            let account = config.cruise_control()?.security.account.clone();
            Some(account?.password.0)
        })
    };
    let found = |line: &str| password(REPORTER_CLASS, line).unwrap().unwrap();
    assert_eq!(found("client.id=c"), "filed");
    let module = "sasl.jaas.config=@.PlainLoginModule required username=u password=";
    let provided = format!("{module}\"${{e:OUR_PASSWORD}}\";");
    assert_eq!(found(&provided), "provided");
    let missing = "ssl.keystore.key=${e:OUR_KEY}";
    assert!(password(REPORTER_CLASS, missing).is_ok());
    let text = format!("{PROVIDERS}metric.reporters={REPORTER_CLASS}\n{PRODUCER_PREFIX}{missing}");
    let mut given = super::parse_properties(std::path::Path::new("s"), &text).unwrap();
    let warnings = super::provide(&mut given, &super::Variables::default()).unwrap();
    assert!(
        warnings[0].ends_with("Cruise Control may fail"),
        "{warnings:?}"
    );
    assert_eq!(password("a.Reporter", missing), Ok(None));
}

#[test]
fn a_setting_goes_before_the_listeners_section_and_that_before_the_general_one() {
    let jaas = "KafkaServer { @.ScramLoginModule required user_x=no; @.PlainLoginModule required user_u=all;\n\
                @.PlainLoginModule optional user_u=late user_v=\"${own}${/}\"; };\n\
                two.KafkaServer { @.PlainLoginModule required user_u=two; };\n\
                Client { com.example.Other required password=\"${unset}\"; };";
    let options = "-Xmx1g -Down=v -Djava.security.auth.login.config==file://@/jaas";
    let host = Host::with(&[("jaas", jaas)], &[("KAFKA_OPTS", options)]);
    let text = "listeners=ONE://:1,TWO://:2,THREE://:3\nsasl.enabled.mechanisms=PLAIN\n\
                listener.security.protocol.map=ONE:SASL_PLAINTEXT,TWO:SASL_PLAINTEXT,THREE:SASL_PLAINTEXT\n\
                listener.name.three.plain.sasl.jaas.config=@.PlainLoginModule required user_u=three;";
    let (config, warnings) = host.broker(text).unwrap();
    assert_eq!(warnings, "");
    // A change at run time parses the settings again.
    let config = config.with_dynamic(Default::default()).unwrap();
    let passwords =
        ["ONE", "TWO", "THREE"].map(|it| Vec::from_iter(logins(&config, it).passwords.0.values()));
    assert_eq!(passwords, [vec!["all", "v/"], vec!["two"], vec!["three"]]);
}

#[test]
fn the_file_has_the_brokers_own_logins() {
    let host = Host::with_jaas(
        "KafkaServer { @.Krb5LoginModule required keyTab=\"file:/k\" principal=\"kafka/h\";\n\
         @.OAuthBearerLoginModule required clientId=me clientSecret=s serviceName=kafka; };\n\
         quorum.KafkaServer { @.ScramLoginModule required username=one password=p; @.PlainLoginModule required username=two; };",
    );
    let text = "process.roles=broker\ncontroller.quorum.bootstrap.servers=c:1\ncontroller.listener.names=QUORUM\n\
                listeners=IN://:1\ninter.broker.listener.name=IN\nsasl.mechanism.controller.protocol=SCRAM-SHA-512\n\
                listener.security.protocol.map=IN:SASL_PLAINTEXT,QUORUM:SASL_PLAINTEXT\n";
    let (config, _) = host.broker(text).unwrap();
    assert_eq!(
        config.peers().controllers.account.as_ref().unwrap().user,
        "one"
    );
    let caller = config
        .peers()
        .brokers
        .account
        .clone()
        .unwrap()
        .kerberos
        .unwrap();
    assert_eq!(
        (&*caller.identity.keytab, &*caller.service_name),
        ("/k", "kafka")
    );
    assert_eq!(
        logins(&config, "IN").kerberos.as_ref().unwrap().identity,
        caller.identity
    );

    let with_tokens = "sasl.mechanism.inter.broker.protocol=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=http://id/t";
    let (config, _) = host.broker(&format!("{text}{with_tokens}")).unwrap();
    assert_eq!(
        config
            .peers()
            .brokers
            .grant
            .clone()
            .unwrap()
            .credentials
            .unwrap()
            .id,
        "me"
    );
}

#[test]
fn a_mechanism_without_a_module_is_not_offered() {
    let host = Host::with_jaas("KafkaServer { @.PlainLoginModule required user_u=p; };");
    let (config, warning) = host
        .broker(&format!("{PLAIN}sasl.enabled.mechanisms=GSSAPI,PLAIN,NTLM"))
        .unwrap();
    assert_eq!(
        logins(&config, "SASL_PLAINTEXT").mechanisms,
        [(Mechanism::Plain, 0)]
    );
    assert!(
        warning.contains("no login module for GSSAPI and NTLM"),
        "{warning}"
    );
}

#[test]
fn a_wrong_jaas_file_stops_only_a_broker_that_needs_it() {
    let missing = Host::with(&[], &[("KAFKA_OPTS", NAMED)]);
    for (host, part) in [
        (missing, "cannot read the JAAS file"),
        (
            Host::with_jaas("KafkaServer {\n a.B required u=\"hush\" };"),
            "jaas:2: ",
        ),
        (
            Host::with_jaas("Server { a.B required; };"),
            "no section sasl_plaintext.KafkaServer or KafkaServer",
        ),
        (
            Host::with_jaas("KafkaServer { a.Ldap required; };"),
            "cannot load the Java class a.Ldap",
        ),
        (
            Host::with_jaas("KafkaServer { @.Krb5LoginModule required; };"),
            "no login module for PLAIN",
        ),
        (
            Host::with_jaas("KafkaServer { @.PlainLoginModule required user_u=\"${hush}\"; };"),
            "option user_u",
        ),
    ] {
        let error = host.broker(PLAIN).unwrap_err();
        assert!(error.contains(part) && !error.contains("hush"), "{error}");
        host.broker(&format!("{PLAIN}sasl.enabled.mechanisms=SCRAM-SHA-256"))
            .unwrap();
    }
}

fn with_secrets() -> Host {
    let files = [
        ("open/all", "\u{feff}a=old\r\na=fr\\u00f6m file\r\n"),
        ("open/one", "${e:OUR_A}\n"),
        ("closed/all", "a=hush"),
    ];
    let host = Host::with(&files, &[("OUR_A", "7"), ("OTHER", "hush")]);
    symlink(host.filled("@/closed"), host.filled("@/open/link")).unwrap();
    host
}

#[test]
fn providers_give_values() {
    let text = "node.id=${e:OUR_A}\nbroker.rack=${f:@/open/all:a}/${d:@/open:one}/${x:y}\nacme.key=${vault:a:b}\n\
                ssl.key.password=${e:OUR_UNSET}\nssl.key.password=replaced";
    let (config, warnings) = with_secrets()
        .broker(&format!("{PROVIDERS}{text}"))
        .unwrap();
    assert_eq!((config.node_id.get(), &*warnings), (7, ""));
    assert_eq!(config.broker_rack.unwrap(), "fröm file/${e:OUR_A}/${x:y}");
}

#[test]
fn a_reference_without_a_value_is_never_a_password_or_a_directory() {
    let host = with_secrets();
    for (reference, part) in [
        ("${e:OUR_UNSET}", "OUR_UNSET is not set"),
        ("${e:OTHER}", "allowlist.pattern"),
        ("${f:@/open/all:b}", "has no key b"),
        ("${f:@/open/../closed/all:a}", "allowed.paths"),
        ("${f:@/open/link/all:a}", "allowed.paths"),
        ("${d:@/closed:all}", "allowed.paths"),
        ("${d:@/open:../closed/all}", "has no file"),
        ("${d:one}", "no path"),
    ] {
        let with = |name| host.broker(&format!("{PROVIDERS}{name}={reference}{PROTECTED}"));
        for name in [
            "listener.name.a.ssl.key.password",
            "listener.name.a.b.plain.sasl.jaas.config",
            "log.dirs",
        ] {
            let error = with(name).unwrap_err();
            assert!(
                error.starts_with("s:9: ") && error.contains(part) && !error.contains("hush"),
                "{error}"
            );
        }
        let (config, warning) = with("broker.rack").unwrap();
        assert!(warning.contains(part) && config.broker_rack == Some(host.filled(reference)));
    }
    for (line, part) in [
        ("broker.rack=${vault:a:b}", "cannot load com.example.Vault"),
        (
            "broker.rack=${e:OUR_A:default}",
            "cannot have a path or a default",
        ),
        (
            &format!("broker.rack={}", "${e:OUR_A}".repeat(10_001)),
            "fewer references",
        ),
    ] {
        let error = host.broker(&format!("{PROVIDERS}{line}")).unwrap_err();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn a_reference_without_a_provider_is_never_a_password_or_a_directory() {
    let host = with_secrets();
    for name in [
        "ssl.key.password",
        "listener.name.a.plain.sasl.jaas.config",
        "log.dirs",
    ] {
        for (providers, reference, part) in [
            ("", "${env:OUR_A}", "add env to config.providers"),
            ("config.providers.v.class=a.B\n", "${v:A}", "add v to"),
            (PROVIDERS, "${hush:/run/s:pw}", "not in config.providers"),
            ("", "${hush:b}", "not in config.providers"),
            ("", "${hush}", "unfilled template"),
            (PROVIDERS, "${env.hush}", "unfilled template"),
        ] {
            let error = host
                .broker(&format!("{providers}{name}=w/{reference}{PROTECTED}"))
                .unwrap_err();
            assert!(error.contains(part) && !error.contains("hush"), "{error}");
        }
    }
    let (_, warning) = host.broker("broker.rack=${env:OUR_A}").unwrap();
    assert!(warning.contains("literal text"), "{warning}");
}

#[test]
fn a_missing_secret_stops_only_a_broker_whose_listeners_can_use_it() {
    let (store, module) = (
        "ssl.keystore.password",
        "listener.name.a.plain.sasl.jaas.config",
    );
    for (protocol, name, is_needed) in [
        ("PLAINTEXT", store, false),
        ("SASL_PLAINTEXT", store, false),
        ("SSL", store, true),
        ("SSL", module, false),
        ("SASL_PLAINTEXT", module, true),
        ("PLAINTEXT", "delegation.token.secret.key", true),
    ] {
        let host = Host::with(&[], &[("OUR_MAP", &format!("A:{protocol}"))]);
        for reference in ["${e:OUR_UNSET}", "${vault:a:b}"] {
            let started = host.broker(&format!(
                "{PROVIDERS}listeners=A://:1\nlistener.security.protocol.map=${{e:OUR_MAP}}\nssl.keystore.location=k\n\
                 sasl.enabled.mechanisms=SCRAM-SHA-256\n{name}={reference}"
            ));
            assert_eq!(started.is_err(), is_needed, "{protocol} {name}");
            let told = started.map_or_else(|error| error, |it| it.1);
            assert!(told.contains(&format!("{name} needs")), "{told}");
        }
    }
}

#[test]
fn logins_that_do_not_count_have_a_warning() {
    let section = |name: &str| format!("{name} {{ @.PlainLoginModule required user_u=file; }};");
    let warnings = |other: &str, line: &str| {
        let host = Host::with_jaas(&(section("KafkaServer") + &section(other)));
        host.broker(&format!("{PLAIN}{line}")).unwrap().1
    };
    for name in [
        "SASL_PLAINTEXT.KafkaServer",
        "other.KafkaServer",
        "sasl_plaintext.kafkaserver",
    ] {
        let told = warnings(name, "");
        assert!(
            told.starts_with(&format!("the section {name} in ")),
            "{told}"
        );
    }
    assert_eq!(
        warnings(
            "c.KafkaServer",
            "controller.listener.names=C\nlistener.security.protocol.map=C:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
        ),
        ""
    );
    for prefix in [
        "",
        "listener.name.sasl_plaintext.",
        "listener.name.SASL_PLAINTEXT.plain.",
    ] {
        let line = format!("{prefix}sasl.jaas.config=@.PlainLoginModule required user_u=hush;");
        let told = warnings("KafkaClient", &line);
        assert!(
            told.starts_with(&format!("s:3: {prefix}sasl.jaas.config is ignored")),
            "{told}"
        );
    }
}

#[test]
fn a_module_of_another_package_is_not_kafkas() {
    let entry = "com.acme.PlainLoginModule required user_u=p;";
    let host = Host::with_jaas(&format!("KafkaServer {{ {entry} }};"));
    let error = host.broker(PLAIN).unwrap_err();
    assert!(
        error.contains("cannot load the Java class com.acme."),
        "{error}"
    );
    let setting = format!("{PLAIN}listener.name.sasl_plaintext.plain.sasl.jaas.config={entry}");
    let (_, warning) = host.broker(&setting).unwrap();
    assert!(
        warning.contains("class com.acme.PlainLoginModule"),
        "{warning}"
    );
}

#[test]
fn a_client_warns_of_a_login_without_a_protocol() {
    for (text, count) in [
        ("security.protocoll=SASL_SSL\nsasl.mechanism=PLAIN", 1),
        ("ssl.ca.location=/ca", 1),
        ("security.protocol=PLAINTEXT\nsasl.mechanism=PLAIN", 0),
        ("client.id=a", 0),
    ] {
        let host = Host::with(&[("client", text)], &[]);
        let (_, warnings) = client::load(&host.0.path().join("client"), &host.1).unwrap();
        assert_eq!(warnings.len(), count, "{text}");
        assert!(
            warnings
                .iter()
                .all(|it| it.ends_with("set security.protocol"))
        );
    }
}

#[test]
fn a_client_takes_its_login_from_the_file_only_if_its_settings_have_none() {
    let host = Host::with_jaas(
        "KafkaServer { @.PlainLoginModule required username=server password=p; };\n\
         KafkaClient { @.ScramLoginModule required username=file password=p; @.Krb5LoginModule required useTicketCache=true; };",
    );
    let account = |more: &str| {
        host.client(&format!("security.protocol=SASL_PLAINTEXT\n{more}"))
            .unwrap()
            .account
            .unwrap()
    };
    assert_eq!(account("sasl.mechanism=SCRAM-SHA-256").user, "file");
    assert_eq!(
        account("sasl.mechanism=PLAIN\nsasl.jaas.config=a.B required username=own password=p;")
            .user,
        "own"
    );
    assert_eq!(
        account("sasl.mechanisms=PLAIN\nsasl.username=kcat\nsasl.password=p").user,
        "kcat"
    );
    assert_eq!(account("").mechanism, Mechanism::Gssapi);
}

#[test]
fn a_directory_of_authorities_is_read_as_by_openssl() {
    let host = Host::with(
        &[
            ("ca/0a1b2c3d.0", "trusted"),
            ("ca/other.pem", "not trusted"),
            ("none/a.pem", ""),
        ],
        &[],
    );
    let tls = host
        .client("security.protocol=ssl\nssl.ca.location=@/ca")
        .unwrap()
        .tls
        .unwrap();
    assert!(matches!(tls.authorities.place, Place::Text(text) if text.0 == "trusted"));
    let error = host
        .client("security.protocol=ssl\nssl.ca.location=@/none")
        .unwrap_err();
    assert!(error.contains("openssl rehash"), "{error}");
}

#[test]
fn javas_options_for_tls_stop_the_start_or_are_warned_of() {
    const TLS: &str =
        "listeners=PLAINTEXT://:1,SSL://:2\nssl.keystore.location=k\nssl.keystore.password=p\n";
    let with = |check: &str| {
        let options = format!(
            "-Dcom.sun.net.ssl.checkRevocation={check} -Djdk.tls.namedGroups=x -Djava.security.properties=f"
        );
        Host::with(
            &[("client", "security.protocol=SSL")],
            &[("KAFKA_OPTS", &options)],
        )
    };
    let (asking, other) = (with("TRUE"), with("false"));
    for more in [
        "ssl.client.auth=required",
        "ssl.client.auth=requested",
        "inter.broker.listener.name=SSL\nprocess.roles=broker\ncontroller.quorum.voters=2@localhost:3\n\
         listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
    ] {
        let text = format!("{TLS}{more}");
        let why = asking.broker(&text).unwrap_err();
        assert!(
            why.starts_with("-Dcom.sun.net.ssl.checkRevocation in KAFKA_OPTS asks"),
            "{why}"
        );
        assert_eq!(other.broker(&text).unwrap().1.lines().count(), 2);
    }
    let warnings = asking.broker(TLS).unwrap().1;
    for name in ["jdk.tls.namedGroups", "java.security.properties"] {
        assert!(
            warnings.contains(&format!("-D{name} in KAFKA_OPTS has no effect")),
            "{warnings}"
        );
    }
    assert_eq!(asking.broker("").unwrap().1, "");
    let (_, warnings) = client::load(&asking.0.path().join("client"), &asking.1).unwrap();
    assert!(
        warnings.len() == 3 && warnings[0].contains("revoked"),
        "{warnings:?}"
    );
}

#[test]
fn a_client_without_tls_ignores_its_settings() {
    let host = Host::with(&[], &[]);
    for line in ["ssl.truststore.password=${env:X}", "ssl.crl.location=/x"] {
        host.client(&format!("security.protocol=plaintext\n{line}"))
            .unwrap();
        host.client(&format!("security.protocol=ssl\n{line}"))
            .unwrap_err();
    }
}

#[test]
fn an_unsupported_provider_in_a_setting_of_strimzis_reporter_is_only_a_warning() {
    let text = "config.providers=v\nconfig.providers.v.class=a.Vault\n\
                prometheus.metrics.reporter.listener.enable=${v:metrics:enable}";
    let mut given = super::parse_properties(std::path::Path::new("s"), text).unwrap();
    let warnings = super::provide(&mut given, &super::Variables::default()).unwrap();
    assert_eq!(warnings.len(), 1, "{warnings:?}");
}
