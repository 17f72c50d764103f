//! The hosts of ACLs: an address as Java writes it, or a range of addresses (KIP-1276).

use core::net::IpAddr;
use core::str::FromStr;

use thiserror::Error;

/// Addresses with the same first bits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Range {
    /// The bits that all addresses share. The others are zero.
    network: u128,
    mask: u128,
    is_v6: bool,
}

/// The reasons why a text is not a range in CIDR notation.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RangeError {
    #[error("Could not parse [{text}]")]
    Malformed { text: String },
    #[error("Value [{bits}] not in range [0,{bits_max}]")]
    PrefixTooLong { bits: u32, bits_max: u32 },
}

#[doc(hidden)]
impl FromStr for Range {
    type Err = RangeError;

    /// Reads a range such as `10.1.0.0/16`.
    fn from_str(text: &str) -> Result<Range, RangeError> {
        let invalid = || RangeError::Malformed { text: text.into() };
        let (address, bits) = text.split_once('/').ok_or_else(invalid)?;
        let address: IpAddr = address.parse().map_err(|_| invalid())?;
        if bits.len() > 3 || !bits.bytes().all(|it| it.is_ascii_digit()) {
            return Err(invalid());
        }
        let prefix_bits: u32 = bits.parse().map_err(|_| invalid())?;
        let (is_v6, address, len) = numeric(address);
        if prefix_bits > len {
            return Err(RangeError::PrefixTooLong {
                bits: prefix_bits,
                bits_max: len,
            });
        }
        let all = u128::MAX >> (128 - len);
        let mask = all & !all.checked_shr(prefix_bits).unwrap_or(0);
        Ok(Range {
            network: address & mask,
            mask,
            is_v6,
        })
    }
}

impl Range {
    /// True if the address is in the range. Ranges of IPv4 addresses have no IPv6 addresses, and the reverse.
    pub fn contains(&self, address: IpAddr) -> bool {
        let (is_v6, address, _) = numeric(address);
        is_v6 == self.is_v6 && address & self.mask == self.network
    }
}

/// True for IPv6, the address as a number, and its length in bits.
fn numeric(address: IpAddr) -> (bool, u128, u32) {
    match address {
        IpAddr::V4(address) => (false, u32::from(address).into(), 32),
        IpAddr::V6(address) => (true, address.into(), 128),
    }
}

/// An address as Java writes it. ACLs for one host compare with this text, and Java shortens no IPv6 address.
pub(crate) fn java_text(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => address.segments().map(|it| format!("{it:x}")).join(":"),
    }
}

/// Released functions whose errors are text.
mod compat {
    use super::Range;

    impl Range {
        /// Reads a range such as `10.1.0.0/16`.
        ///
        /// # Errors
        /// The reason why it is none.
        pub fn parse(text: &str) -> Result<Range, String> {
            text.parse::<Range>().map_err(|why| why.to_string())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_the_addresses_with_its_first_bits() {
        let cases = [
            ("10.1.0.0/16", "10.1.255.255", true),
            ("10.1.0.0/16", "10.2.0.0", false),
            ("10.1.2.3/16", "10.1.0.0", true),
            ("10.1.2.3/32", "10.1.2.3", true),
            ("10.1.2.3/32", "10.1.2.4", false),
            ("0.0.0.0/0", "192.168.0.1", true),
            ("0.0.0.0/0", "::1", false),
            ("2001:db8::/32", "2001:db8:1::2", true),
            ("2001:db8::/32", "2001:db9::", false),
            ("::/0", "::1", true),
        ];
        for (range, address, expected) in cases {
            let range = Range::from_str(range).unwrap();
            assert_eq!(
                range.contains(address.parse().unwrap()),
                expected,
                "{address}"
            );
        }
        for wrong in [
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0/8",
            "x/8",
            "10.0.0.0/",
            "::/129",
            "10.0.0.0/+8",
        ] {
            assert!(Range::from_str(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn addresses_are_written_as_in_java() {
        let text = |address: &str| java_text(address.parse().unwrap());
        assert_eq!(text("::1"), "0:0:0:0:0:0:0:1");
        assert_eq!(text("127.0.0.1"), "127.0.0.1");
    }
}
