use super::{Container, KRAFT};

/// A start may also fail for other reasons, such as a listener for SASL without users.
fn has_conflict(container: &Container, variables: &[&str]) -> bool {
    let refusal = container.start(variables).err().unwrap_or_default();
    refusal.contains("used only one of them")
}

#[test]
fn a_variable_of_another_image_removes_no_protection() {
    let [apaches, bitnamis, own] = ["KAFKA", "KAFKA_CFG", "RINGLOG"]
        .map(|prefix| move |value| format!("{prefix}_ALLOW_EVERYONE_IF_NO_ACL_FOUND={value}"));
    let (container, open) = (Container::new(), bitnamis(true));
    assert!(
        container
            .refusal(&[&apaches(false), &open])
            .contains("conflicts with the KAFKA_* variables")
    );
    assert!(
        container
            .start(&[&apaches(false), &open, &own(true)])
            .is_ok()
    );
    assert!(
        container
            .start(&[&apaches(false), &bitnamis(false)])
            .is_ok()
    );
    assert!(container.start(&[&apaches(true), &bitnamis(false)]).is_ok());

    let authorizer = "KAFKA_AUTHORIZER_CLASS_NAME=a.B";
    assert!(container.start(&[authorizer, &open]).is_err());
    assert!(
        container
            .start(&[authorizer, "KAFKA_CFG_AUTHORIZER_CLASS_NAME=a.B", &open])
            .is_ok()
    );

    let maps = [
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:SSL",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=A:PLAINTEXT,B:PLAINTEXT",
    ];
    let with = |listeners| container.start(&[maps[0], maps[1], listeners]).is_ok();
    assert!(with("KAFKA_CFG_LISTENERS=A://:1") && !with("KAFKA_CFG_LISTENERS=B://:1"));
    assert!(!with("KAFKA_ADVERTISED_LISTENERS=B://b:1"));
    let named = [
        "KAFKA_CFG_LISTENERS=SSL_2://:1",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SSL_2:PLAINTEXT",
    ];
    assert!(container.start(&[maps[0], named[0], named[1]]).is_ok());
    assert!(
        container
            .start(&["RINGLOG_AUTHORIZER_CLASS_NAME=a.B", &open])
            .is_ok()
    );

    for file in [
        "allow.everyone.if.no.acl.found=false",
        "authorizer.class.name=a.B",
    ] {
        let container = Container::new().with("bitnami/kafka/config/server.properties", file);
        for open in [&open, &apaches(true)] {
            assert!(
                container
                    .refusal(&[open])
                    .contains("the mounted server.properties")
            );
        }
    }
}

#[test]
fn a_listener_is_judged_by_its_protocol_and_not_by_its_name() {
    let open = "KAFKA_CFG_LISTENERS=PLAINTEXT://:1";
    let opening = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SSL:PLAINTEXT";
    let keeping = "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SASL_SSL";
    let respelled = "KAFKA_CFG_LISTENERS=B://:2, EXT://0.0.0.0:1";
    for (listeners, map, variable, is_refused) in [
        ("EXT://:1", Some("EXT:SASL_PLAINTEXT"), open, true),
        ("EXT://:1,B://:2", Some("EXT:SSL"), respelled, false),
        ("SSL_2://:1", Some("SSL_2:PLAINTEXT"), open, false),
        ("SSL://:1", None, open, true),
        ("SSL://:1", None, opening, true),
        ("SSL://:1", None, keeping, false),
        ("PLAINTEXT://:1", None, opening, false),
    ] {
        let own = format!("KAFKA_LISTENERS={listeners}");
        let mapped = map.map(|it| format!("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP={it}"));
        let variables = Vec::from_iter([variable, &own].into_iter().chain(mapped.as_deref()));
        let found = has_conflict(&Container::new(), &variables);
        assert_eq!(found, is_refused, "{variables:?}");

        let mapped = map.map(|it| format!("listener.security.protocol.map={it}"));
        let file = format!("listeners={listeners}\n{}", mapped.unwrap_or_default());
        let container = Container::new().with("bitnami/kafka/config/server.properties", &file);
        let found = has_conflict(&container, &[variable]);
        assert_eq!(found, is_refused, "{variable} beside {file}");
    }
    let map = "listener.security.protocol.map=EXT:SASL_PLAINTEXT";
    let mapped = Container::new().with("mnt/shared/config/server.properties", map);
    assert!(has_conflict(&mapped, &["KAFKA_LISTENERS=EXT://:1", open]));
    let only_bitnamis = ["KAFKA_CFG_LISTENERS=SSL://:1", opening];
    assert!(Container::new().start(&only_bitnamis).is_ok());
}

#[test]
fn a_protection_counts_that_only_follows_from_other_variables() {
    let advertised = "KAFKA_ADVERTISED_LISTENERS=SSL://h:1";
    let required = "KAFKA_SSL_CLIENT_AUTH=required";
    let authorizer = "KAFKA_CFG_AUTHORIZER_CLASS_NAME=a.B";
    for (protection, variable, is_refused) in [
        (advertised, "KAFKA_CFG_LISTENERS=PLAINTEXT://:1", true),
        (advertised, "KAFKA_CFG_LISTENERS=SSL://:1,B://:2", false),
        (
            required,
            "KAFKA_CFG_LISTENER_NAME_SSL_SSL_CLIENT_AUTH=none",
            true,
        ),
        (
            required,
            "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=none",
            false,
        ),
        (
            authorizer,
            "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=true",
            true,
        ),
        (authorizer, "KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=", false),
    ] {
        let found = has_conflict(&Container::new(), &[protection, variable]);
        assert_eq!(found, is_refused, "{variable}");
    }
}

#[test]
fn an_advertised_port_stays_protected() {
    let advertised = "KAFKA_ADVERTISED_LISTENERS=SSL://h:1";
    for (listeners, is_refused) in [
        ("PLAINTEXT://:1,SSL://:2", true),
        ("PLAINTEXT://:2", true),
        ("SSL://:2", false),
        ("SASL_SSL://:1,SSL://:2", false),
    ] {
        let listeners = format!("KAFKA_CFG_LISTENERS={listeners}");
        for further in ["A=", "KAFKA_LISTENERS="] {
            let found = has_conflict(&Container::new(), &[KRAFT, advertised, &listeners, further]);
            assert_eq!(found, is_refused, "{listeners} {further}");
        }
    }
    let mapped = [
        "KAFKA_CFG_LISTENERS=PLAINTEXT://:1,SSL://:2",
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1,SSL://b:1",
    ];
    assert!(Container::new().start(&mapped).is_ok());
    let file = "listeners=PLAINTEXT://:2";
    let stale = Container::new().with("mnt/shared/config/server.properties", file);
    assert!(has_conflict(
        &stale,
        &[advertised, "KAFKA_CFG_LISTENERS=PLAINTEXT://:2"]
    ));
    let derived = [KRAFT, advertised, "KAFKA_LISTENERS="];
    assert!(Container::new().start(&derived).is_ok());
}

#[test]
fn bitnamis_image_prefers_a_short_name() {
    let variables = [
        "KAFKA_LISTENERS=EXT://:1",
        "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=EXT:SASL_SSL",
        "KAFKA_CFG_LISTENERS=PLAINTEXT://:1",
    ];
    assert!(has_conflict(&Container::new(), &variables));
}

#[test]
fn a_leftover_leads_to_no_other_quorum() {
    let ways = [
        "CONTROLLER_QUORUM_VOTERS=1@a:1",
        "CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=b:1",
    ];
    for (used, leftover) in [(ways[0], ways[1]), (ways[1], ways[0])] {
        let conflicts = |leftover: String| {
            has_conflict(&Container::new(), &[&format!("KAFKA_{used}"), &leftover])
        };
        assert!(conflicts(format!("KAFKA_CFG_{leftover}")), "{leftover}");
        assert!(conflicts(format!("KAFKA_CFG_{used}0")), "{used}");
        assert!(!conflicts(format!("KAFKA_CFG_{used}")), "{used}");
        assert!(!conflicts(format!("KAFKA_{leftover}")), "{leftover}");

        let file = used.to_lowercase().replace('_', ".");
        let container = Container::new().with("bitnami/kafka/config/server.properties", &file);
        assert!(has_conflict(&container, &[&format!("KAFKA_{leftover}")]));
    }
}

/// Settings with a protection, each with the variable that removes it.
const REMOVALS: [(&str, &str); 5] = [
    ("authorizer.class.name=a.B", "SUPER_USERS=User:ANONYMOUS"),
    (
        "authorizer.class.name=a.B",
        "ALLOW_EVERYONE_IF_NO_ACL_FOUND=true",
    ),
    ("super.users=User:a", "SUPER_USERS=User:A"),
    ("ssl.client.auth=required", "SSL_CLIENT_AUTH=none"),
    (
        "ssl.client.auth=required",
        "LISTENER_NAME_SSL_SSL_CLIENT_AUTH=requested",
    ),
];

#[test]
fn a_mounted_file_yields_only_to_the_variables_that_its_image_reads() {
    for (folder, read) in [
        ("mnt/shared/config", Some("KAFKA_")),
        ("opt/bitnami/kafka/config", Some("KAFKA_CFG_")),
        ("bitnami/kafka/config", None),
    ] {
        for (protection, removal) in REMOVALS {
            let container =
                Container::new().with(&format!("{folder}/server.properties"), protection);
            for prefix in ["KAFKA_", "KAFKA_CFG_"] {
                let found = has_conflict(&container, &[&format!("{prefix}{removal}")]);
                assert_eq!(found, read != Some(prefix), "{folder}: {prefix}{removal}");
            }
        }
    }
}

#[test]
fn the_variables_of_each_image_are_guarded_against_those_of_the_other() {
    for (protection, removal) in REMOVALS {
        let (setting, value) = protection.split_once('=').unwrap();
        let name = setting.replace('.', "_").to_uppercase();
        for (own, other) in [("KAFKA_", "KAFKA_CFG_"), ("KAFKA_CFG_", "KAFKA_")] {
            let (protection, leftover) =
                (format!("{own}{name}={value}"), format!("{other}{removal}"));
            let container = Container::new();
            // Of two variables for one setting, `KAFKA_CFG_*` counts, so the protection stays.
            if other == "KAFKA_" && removal.starts_with(&name) {
                continue;
            }
            let told = container.refusal(&[&protection, &leftover]);
            let (_, cure) = told.split_once("choose the value with ").unwrap();
            let decided = format!("{}={}", cure.trim(), removal.split_once('=').unwrap().1);
            assert!(
                !has_conflict(&container, &[&protection, &leftover, &decided]),
                "{told}"
            );
        }
    }
}

#[test]
fn bitnamis_conventions_for_client_certificates_count_as_its_variables() {
    let plain = Container::new();
    let with_store = Container::new().with("bitnami/kafka/config/certs/kafka.keystore.jks", "");
    let [off, on] = ["none", "required"].map(|it| format!("KAFKA_SSL_CLIENT_AUTH={it}"));
    let listener_off = "KAFKA_LISTENER_NAME_SSL_SSL_CLIENT_AUTH=none";
    for (container, variables, is_refused) in [
        (&with_store, [&*off, "A="], true),
        (&with_store, [listener_off, "A="], true),
        (&with_store, [&*on, "A="], false),
        (&with_store, ["KAFKA_SSL_CLIENT_AUTH=", "A="], false),
        (&with_store, ["KAFKA_CFG_SSL_CLIENT_AUTH=none", "A="], false),
        (&with_store, [&*off, "KAFKA_TLS_CLIENT_AUTH=none"], false),
        (&plain, [&*off, "A="], false),
        (&plain, [&*off, "KAFKA_TLS_CLIENT_AUTH=required"], true),
        (
            &plain,
            [listener_off, "KAFKA_TLS_SSL_CLIENT_AUTH=required"],
            true,
        ),
        (&plain, [&*on, "KAFKA_TLS_SSL_CLIENT_AUTH=none"], true),
        (&plain, [&*on, "KAFKA_TLS_CLIENT_AUTH=none"], false),
    ] {
        let all = [&variables[..], &["KAFKA_LISTENERS=SSL://:1"]].concat();
        assert_eq!(has_conflict(container, &all), is_refused, "{variables:?}");
    }
}
