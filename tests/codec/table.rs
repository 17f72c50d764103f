//! Checks that the API table matches the schema.

use ringlog::protocol::ApiKey;
use ringlog::protocol::catalog::{CATALOG, Role};

/// The APIs that only controllers serve. A broker calls them.
pub const OF_CONTROLLERS: [i16; 7] = [56, 58, 59, 62, 63, 67, 73];

#[test]
fn the_api_table_agrees_with_the_schema() {
    for entry in CATALOG.iter().filter(|entry| entry.role != Role::Other) {
        let key = entry.api_key.expect("an API has a key");
        if OF_CONTROLLERS.contains(&key) {
            assert_eq!(ApiKey::from_code(key), None, "{}", entry.name);
            continue;
        }
        let spec = ApiKey::from_code(key)
            .expect("every API is in the table")
            .spec();
        let kind = if entry.role == Role::Request {
            "Request"
        } else {
            "Response"
        };
        assert_eq!(format!("{}{kind}", spec.name), entry.name);
        assert_eq!(spec.min_version, entry.min_version, "{}", entry.name);
        assert_eq!(spec.first_flexible, entry.first_flexible, "{}", entry.name);
        assert_eq!(
            spec.key.unstable_version().unwrap_or(spec.max_version),
            entry.max_version,
            "{}",
            entry.name
        );
    }
    assert_eq!(
        CATALOG
            .iter()
            .filter(|entry| entry.role == Role::Request)
            .count(),
        ApiKey::ALL.len() + OF_CONTROLLERS.len()
    );
}
