//! Simulates a cluster: three brokers, and a controller that follows the rules of Kafka's.
//!
//! | to see | look at |
//! | --- | --- |
//! | a simulation from its start to its end | [`run`] |
//! | which features and faults a seed has | [`mix`] |
//! | what happens to the brokers, the network and the files | [`faults`], [`damage`] |
//! | how consumers read from followers | [`racks`] |
//! | how a broker is put together | [`broker`] |
//! | how a broker reaches its controller | [`office`] |
//! | what the controller decides | [`controller`], [`partition`] |
//! | how the logs of replicas are read | [`replicas`] |
//! | what a new leader must say about earlier epochs | [`epochs`] |

pub mod broker;
pub mod controller;
mod damage;
pub mod epochs;
pub mod faults;
pub(crate) mod mix;
pub mod office;
pub mod partition;
mod racks;
pub mod replicas;
pub mod run;

/// The host of the controller.
pub const CONTROLLER: u32 = 100;

/// The port on which the broker of a host listens.
pub fn port_of(host: u32) -> u16 {
    9092 + host as u16
}

/// The rack of the broker of a host.
fn rack_of(host: u32) -> String {
    format!("rack-{host}")
}
