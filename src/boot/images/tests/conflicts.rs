use super::Container;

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
