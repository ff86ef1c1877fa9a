//! The buffer of a [`Writer`](super::Writer). Short values stay off the heap until they are finished.

use bytes::Bytes;

/// Most records and commands without an object's bytes fit into this.
const SHORT_BYTES_MAX: usize = 256;

#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "the array is what saves the allocation")]
pub(super) enum Output {
    Short { bytes: [u8; SHORT_BYTES_MAX], length: usize },
    Long(Vec<u8>),
}

impl Output {
    pub(super) fn new() -> Output {
        Output::Short { bytes: [0; SHORT_BYTES_MAX], length: 0 }
    }

    #[inline]
    pub(super) fn append(&mut self, more: &[u8]) {
        if let Output::Short { bytes, length } = self
            && let Some(room) = bytes.get_mut(*length..*length + more.len())
        {
            room.copy_from_slice(more);
            *length += more.len();
        } else {
            self.append_long(more);
        }
    }

    #[inline(never)]
    fn append_long(&mut self, more: &[u8]) {
        // Room for what follows, too: a long field is not to be copied for the sake of a few bytes behind it.
        let room = more.len() + SHORT_BYTES_MAX;
        match self {
            Output::Short { bytes, length } => {
                let mut all = Vec::with_capacity(*length + room);
                all.extend_from_slice(&bytes[..*length]);
                all.extend_from_slice(more);
                *self = Output::Long(all);
            }
            Output::Long(all) => {
                if all.capacity() - all.len() < more.len() {
                    all.reserve(room);
                }
                all.extend_from_slice(more);
            }
        }
    }

    pub(super) fn into_vec(self) -> Vec<u8> {
        match self {
            Output::Long(all) => all,
            short => short.as_ref().to_vec(),
        }
    }

    /// A short value shares one allocation with its reference count.
    pub(super) fn into_shared(self) -> Bytes {
        match self {
            Output::Long(all) => all.into(),
            short => Bytes::from_owner(short),
        }
    }
}

impl AsRef<[u8]> for Output {
    fn as_ref(&self) -> &[u8] {
        match self {
            Output::Short { bytes, length } => &bytes[..*length],
            Output::Long(all) => all,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn parts_of_any_lengths_come_out_joined(parts in vec(vec(any::<u8>(), 0..2 * SHORT_BYTES_MAX), 0..5)) {
            let [owned, shared] = [(); 2].map(|()| {
                let mut output = Output::new();
                parts.iter().for_each(|part| output.append(part));
                output
            });
            prop_assert_eq!(owned.into_vec(), parts.concat());
            prop_assert_eq!(shared.into_shared(), parts.concat());
        }
    }
}
