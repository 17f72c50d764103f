use super::Container;

/// A start may also fail for other reasons, such as a listener for SASL without users.
fn has_conflict(container: &Container, variables: &[&str]) -> bool {
    let refusal = container.start(variables).err().unwrap_or_default();
    refusal.contains("has used only one of them")
}

#[test]
fn a_variable_of_another_image_removes_no_protection() {
    let [apaches, bitnamis, own] = ["KAFKA", "KAFKA_CFG", "RINGLOG"]
        .map(|prefix| move |value| format!("{prefix}_ALLOW_EVERYONE_IF_NO_ACL_FOUND={value}"));
    let (container, open) = (Container::new(), bitnamis(true));
    assert!(
        container
            .refusal(&[&apaches(false), &open])
            .contains("against the KAFKA_* variables")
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
