//! The settings about the host.

use super::broker::BrokerConfig;

impl BrokerConfig {
    /// `ringlog.io`.
    #[doc(hidden)]
    pub fn io(&self) -> &str {
        self.text("ringlog.io")
    }

    /// True if a light load gathers on few cores.
    #[doc(hidden)]
    pub fn has_adaptive_placement(&self) -> bool {
        self.text("ringlog.placement") == "adaptive"
    }
}

#[cfg(test)]
mod tests {
    use super::super::describe::describe_broker_config;
    use super::*;

    #[test]
    fn placement_is_adaptive_unless_moves_are_turned_off() {
        let settings = [
            ("ringlog.balance.bytes.per.second", "0"),
            ("ringlog.placement", "adaptive"),
        ];
        let config = |count: usize| BrokerConfig::parse(&settings[..count]).unwrap().0;
        assert_eq!(
            [0, 1, 2].map(|it| config(it).has_adaptive_placement()),
            [true, false, true]
        );
        let described = describe_broker_config(&config(1), Some(&["ringlog.placement"]));
        assert_eq!(described[0].value.as_deref(), Some("even"));
    }
}
