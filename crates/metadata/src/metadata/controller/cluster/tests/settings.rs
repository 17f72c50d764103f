use super::*;

#[test]
fn a_controller_stores_no_setting_that_would_stop_the_nodes() {
    let cluster = Cluster::of(&[""]);
    for (name, value, is_stored) in [
        ("log.retention.ms", "1000", true),
        ("log.retention.ms", "7d", false),
        ("create.topic.policy.class.name", "x.Y", false),
        ("listeners", "PLAINTEXT://:1", false),
    ] {
        let config = AlterConfig {
            name: name.to_owned(),
            operation: 0,
            value: Some(value.to_owned()),
        };
        let resource = AlterResource {
            kind: resource::BROKER,
            name: String::new(),
            configs: vec![config],
        };
        let outcome = alter_configs(&cluster.image, &[resource], false, false);
        assert_eq!(outcome.result[0].is_ok(), is_stored, "{name}={value}");
    }
}
