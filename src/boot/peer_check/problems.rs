//! The findings of the checks.

/// Each finding names its cause and the next step.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    /// The node would wait until an operator acts.
    pub obstacles: Vec<String>,
    /// The node may wait, depending on other nodes or on the network.
    pub warnings: Vec<String>,
    /// Controllers that do not run yet. That is no mistake, because one node has to start first.
    pub notes: Vec<String>,
}

impl Problems {
    pub(super) fn add(&mut self, is_obstacle: bool, problem: String) {
        match is_obstacle {
            true => self.obstacles.push(problem),
            false => self.warnings.push(problem),
        }
    }
}
