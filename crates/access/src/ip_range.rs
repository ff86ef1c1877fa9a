//! Ranges of IP addresses, for policy conditions and trusted proxies.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

/// A range of addresses; one address is a range, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IpRange {
    address: IpAddr,
    /// How many leading bits count.
    length: u32,
}

/// How many bits an IPv4 address has before it when it is written as an IPv6 address.
const MAPPED_BITS: u32 = 96;

/// The text is neither an address nor a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("neither an IP address nor a range like 10.0.0.0/8")]
pub struct InvalidIpRange;

/// Parses `ADDRESS` or `ADDRESS/LENGTH`. White space around either is ignored.
impl FromStr for IpRange {
    type Err = InvalidIpRange;

    fn from_str(text: &str) -> Result<IpRange, InvalidIpRange> {
        let (address, length) =
            text.split_once('/').map_or((text, None), |(address, length)| (address, Some(length)));
        let written: IpAddr = address.trim().parse().map_err(|_| InvalidIpRange)?;
        let bits = bits_of(written);
        let length = length.map_or(Ok(bits), |length| length.trim().parse()).map_err(|_| InvalidIpRange)?;
        if length > bits {
            return Err(InvalidIpRange);
        }
        let address = written.to_canonical();
        match (written.is_ipv6() && address.is_ipv4(), length.checked_sub(MAPPED_BITS)) {
            (true, Some(length)) => Ok(IpRange { address, length }),
            // A range that is wider than all of IPv4 is one of IPv6.
            (true, None) => Ok(IpRange { address: written, length }),
            (false, _) => Ok(IpRange { address, length }),
        }
    }
}

impl fmt::Display for IpRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.length)
    }
}

impl IpRange {
    /// Parses a range in a policy, which allows neither white space nor a sign.
    pub(crate) fn parse(text: &str) -> Option<IpRange> {
        text.parse().ok().filter(|_| !text.contains(|c: char| c.is_whitespace() || c == '+'))
    }

    /// Whether an address is in the range. IPv4 and IPv6 have nothing in common, but for IPv4 written as IPv6.
    pub fn contains(self, address: IpAddr) -> bool {
        match (self.address, address.to_canonical()) {
            (IpAddr::V4(own), IpAddr::V4(other)) => same_start(v4(own), v4(other), self.length, 32),
            (IpAddr::V6(own), IpAddr::V6(other)) => same_start(v6(own), v6(other), self.length, 128),
            _ => false,
        }
    }

    /// Whether the range is small enough, or private, so that whoever is in it is not the public: `/8` or longer in IPv4,
    /// `/32` or longer in IPv6.
    pub(crate) fn is_narrow(self) -> bool {
        match self.address {
            // All private ranges of IPv4 are as narrow.
            IpAddr::V4(_) => self.length >= 8,
            IpAddr::V6(address) => {
                let is_private = address.is_unique_local() && self.length >= 7
                    || address.is_unicast_link_local() && self.length >= 10;
                self.length >= 32 || is_private
            }
        }
    }
}

fn bits_of(address: IpAddr) -> u32 {
    if address.is_ipv4() { 32 } else { 128 }
}

fn v4(address: Ipv4Addr) -> u128 {
    u128::from(u32::from(address))
}

fn v6(address: Ipv6Addr) -> u128 {
    u128::from(address)
}

fn same_start(a: u128, b: u128, length: u32, bits: u32) -> bool {
    (a ^ b).checked_shr(bits - length).unwrap_or(0) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    // access 28
    #[test]
    fn an_address_is_in_its_range_only() {
        for (range, address, is_in) in [
            ("203.0.113.0/24", "203.0.113.9", true),
            ("203.0.113.7/24", "203.0.113.9", true),
            ("203.0.113.0/24", "203.0.114.9", false),
            ("203.0.113.0", "203.0.113.9", false),
            ("192.168.4.0/22", "192.168.7.255", true),
            ("192.168.4.0/22", "192.168.8.0", false),
            ("::1", "::2", false),
            ("0.0.0.0/0", "203.0.113.9", true),
            ("0.0.0.0/0", "2001:db8::1", false),
            ("2001:db8::/32", "2001:db8::1", true),
            ("::/0", "2001:db8::1", true),
            ("::/0", "203.0.113.9", false),
            ("203.0.113.0/24", "::ffff:203.0.113.9", true),
            ("::ffff:203.0.113.0/120", "203.0.113.9", true),
        ] {
            let network = IpRange::parse(range).expect(range);
            assert_eq!(network.contains(address.parse().expect(address)), is_in, "{address} in {range}");
        }
    }

    #[test]
    fn other_texts_are_no_ranges() {
        for text in
            ["", "localhost", "203.0.113.0/33", "2001:db8::/129", "203.0.113.0/", "203.0.113.0/+8", "1.2.3/8"]
        {
            assert_eq!(IpRange::parse(text), None, "{text}");
        }
    }

    #[test]
    fn settings_may_have_white_space_and_policies_may_not() {
        let spaced = " 10.0.0.0 / 8 ";
        assert_eq!(spaced.parse::<IpRange>().expect("a range").to_string(), "10.0.0.0/8");
        assert_eq!(IpRange::parse(spaced), None);
        assert_eq!("10.0.0.1:80".parse::<IpRange>(), Err(InvalidIpRange));
    }

    // access 45
    #[test]
    fn narrow_ranges_are_told_from_wide_ones() {
        for (range, is_narrow) in [
            ("203.0.113.9", true),
            ("10.0.0.0/8", true),
            ("10.0.0.0/7", false),
            ("2001:db8::/32", true),
            ("2001:db8::/31", false),
            ("fc00::/7", true),
            ("fe80::/10", true),
        ] {
            assert_eq!(IpRange::parse(range).expect(range).is_narrow(), is_narrow, "{range}");
        }
    }
}
