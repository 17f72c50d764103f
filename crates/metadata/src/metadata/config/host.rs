//! The settings about the host.

use super::BrokerConfig;

impl BrokerConfig {
    /// `ringlog.io`.
    #[doc(hidden)]
    pub fn io(&self) -> &str {
        self.text("ringlog.io")
    }

    /// True if a light load gathers on few cores. An operator who has turned balancing off expects no moves by default.
    #[doc(hidden)]
    pub fn has_adaptive_placement(&self) -> bool {
        let may_move = self.balance_bytes_per_second() > 0 || self.is_given("ringlog.placement");
        may_move && self.text("ringlog.placement") == "adaptive"
    }
}

#[cfg(test)]
mod tests {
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
    }
}
