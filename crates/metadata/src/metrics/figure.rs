//! A single value that a service adds to a scrape.

/// A metric without labels.
#[derive(Clone, Debug)]
pub struct Figure {
    pub name: String,
    pub help: &'static str,
    pub is_counter: bool,
    pub value: u64,
}

impl Figure {
    pub fn gauge(name: String, help: &'static str, value: usize) -> Figure {
        Figure {
            name,
            help,
            is_counter: false,
            value: value as u64,
        }
    }

    pub fn counter(name: String, help: &'static str, value: u64) -> Figure {
        Figure {
            name,
            help,
            is_counter: true,
            value,
        }
    }
}
