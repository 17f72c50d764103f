//! Checks changes of a broker's loggers (KIP-412), with the messages of Kafka's `RuntimeLoggerManager`.

use super::alter_configs::{AlterResource, check_form, operation};
use super::{ApiError, invalid_request};
use crate::base::NodeId;
use crate::protocol::ErrorCode;

/// The logger that always has a level.
const ROOT: &str = "root";

/// A logger with its new level. `None` resets it.
pub(crate) type LoggerChange = (String, Option<String>);

/// Checks the changes of a broker's loggers. They succeed together or not at all.
pub fn check_loggers(
    node: NodeId,
    resource: &AlterResource,
    names: &[&str],
    is_level: fn(&str) -> bool,
) -> Result<Vec<LoggerChange>, ApiError> {
    check_form(resource)?;
    match resource.name.parse::<i32>() {
        Err(_) => {
            return invalid_request(format!(
                "Node id must be an integer, but it is: {}",
                resource.name
            ));
        }
        Ok(id) if id != node.get() => {
            return invalid_request(format!(
                "Unexpected node id. Expected {node}, but received {id}"
            ));
        }
        Ok(_) => {}
    }
    let mut changes = Vec::new();
    for change in &resource.configs {
        let (name, level) = (&change.name, change.value.as_deref().unwrap_or_default());
        let refused = |what: &str| {
            invalid_request(format!(
                "{what} operation is not allowed for the BROKER_LOGGER resource"
            ))
        };
        let is_set = match change.operation {
            operation::SET => true,
            operation::DELETE => false,
            operation::APPEND => return refused("APPEND"),
            operation::SUBTRACT => return refused("SUBTRACT"),
            other => return refused(&format!("Unknown operation type {other}")),
        };
        let invalid = |message| Err(ApiError::new(ErrorCode::InvalidConfig, message));
        if !names.contains(&&**name) {
            return invalid(format!("Logger {name} does not exist!"));
        }
        if is_set && !is_level(level) {
            return invalid(format!(
                "Cannot set the log level of {name} to {level} as it is not a supported log level. \
                 Valid log levels are DEBUG, ERROR, FATAL, INFO, TRACE, WARN"
            ));
        }
        if !is_set && name == ROOT {
            return invalid_request("Removing the log level of the root logger is not allowed");
        }
        changes.push((name.clone(), is_set.then(|| level.to_owned())));
    }
    Ok(changes)
}

#[cfg(test)]
mod tests {
    use super::super::alter_configs::AlterConfig;
    use super::super::resource;
    use super::*;

    #[test]
    fn only_known_loggers_and_levels_are_accepted() {
        let check = |node: &str, name: &str, operation, value: &str| {
            let change = AlterConfig {
                name: name.to_owned(),
                operation,
                value: Some(value.to_owned()),
            };
            let resource = AlterResource {
                kind: resource::BROKER_LOGGER,
                name: node.to_owned(),
                configs: vec![change],
            };
            let checked = check_loggers(NodeId(1), &resource, &["a", ROOT], |it| it == "INFO");
            checked.map_err(|error| error.code)
        };
        let info = Some("INFO".to_owned());
        assert_eq!(
            check("1", "a", operation::SET, "INFO"),
            Ok(vec![("a".to_owned(), info)])
        );
        assert_eq!(
            check("1", "a", operation::DELETE, ""),
            Ok(vec![("a".to_owned(), None)])
        );
        let (request, config) = (
            Err(ErrorCode::InvalidRequest),
            Err(ErrorCode::InvalidConfig),
        );
        assert_eq!(check("2", "a", operation::SET, "INFO"), request);
        assert_eq!(check("one", "a", operation::SET, "INFO"), request);
        assert_eq!(check("1", "a", operation::APPEND, "INFO"), request);
        assert_eq!(check("1", ROOT, operation::DELETE, ""), request);
        assert_eq!(check("1", "b", operation::SET, "INFO"), config);
        assert_eq!(check("1", "a", operation::SET, "info"), config);
    }
}
