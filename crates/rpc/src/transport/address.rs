//! Where a node is: at a process, or on one of the disks of a process.

use crate::transport::AddressError;
use http::uri::Authority;

/// `HOST:PORT`, `HOST:PORT/PATH/OF/DISK`, or `/PATH/OF/DISK` in a process that no other one can reach.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeAddress<'a> {
    process: Option<&'a str>,
    disk: Option<&'a str>,
}

impl<'a> NodeAddress<'a> {
    /// Splits an address. Any text can be split; an empty one has neither part.
    pub fn parse(address: &'a str) -> NodeAddress<'a> {
        let (process, disk) = address.split_at(address.find('/').unwrap_or(address.len()));
        let filled = |part: &'a str| Some(part).filter(|part| !part.is_empty());
        NodeAddress { process: filled(process), disk: filled(disk) }
    }

    /// The `HOST:PORT` of the node's process.
    pub fn process(self) -> Option<&'a str> {
        self.process
    }

    /// The absolute path of the node's disk, if its process has a node for each disk.
    pub fn disk(self) -> Option<&'a str> {
        self.disk
    }
}

/// What calls to an address name as their host.
pub(super) fn authority(address: &str) -> Result<Authority, AddressError> {
    let unusable = || AddressError(address.to_owned());
    match NodeAddress::parse(address) {
        NodeAddress { process: None, disk: Some(_) } => Ok(Authority::from_static("localhost")),
        NodeAddress { process: Some(process), .. } if !process.contains('@') => {
            let authority = process.parse::<Authority>().ok();
            authority.filter(|authority| authority.port_u16().is_some()).ok_or_else(unusable)
        }
        _ => Err(unusable()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_names_a_process_a_disk_or_both() {
        for (address, process, disk) in [
            ("a:9100", Some("a:9100"), None),
            ("[::1]:9100/mnt/d 1", Some("[::1]:9100"), Some("/mnt/d 1")),
            ("a:9100/mnt/b:1@c", Some("a:9100"), Some("/mnt/b:1@c")),
            ("/mnt/d1", None, Some("/mnt/d1")),
        ] {
            let parsed = NodeAddress::parse(address);
            assert_eq!((parsed.process(), parsed.disk()), (process, disk));
            assert!(authority(address).is_ok(), "{address}");
        }
        for address in ["", "a", "a/mnt/d1", "user@a:9100", "http://a:9100"] {
            assert_eq!(authority(address), Err(AddressError(address.to_owned())));
        }
    }
}
