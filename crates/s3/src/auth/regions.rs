//! The regions that a request may name (s3-rules 30, 35).

/// The region for which clients sign requests that belong to none.
const GLOBAL: &str = "us-east-1";
/// Longest name of a foreign region. It becomes part of a cache key, so it must be bounded.
const NAME_BYTES_MAX: usize = 64;

/// The server's own region, and which others it accepts. A plain name converts to [`Regions::Own`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Regions<'a> {
    /// No other.
    Own(&'a str),
    /// Also us-east-1.
    OwnOrGlobal(&'a str),
    /// Every other.
    Any(&'a str),
}

impl<'a> Regions<'a> {
    /// The region that replies and errors name.
    pub(crate) fn own(self) -> &'a str {
        let (Regions::Own(own) | Regions::OwnOrGlobal(own) | Regions::Any(own)) = self;
        own
    }

    /// These regions and us-east-1.
    pub(crate) fn or_global(self) -> Regions<'a> {
        match self {
            Regions::Own(own) => Regions::OwnOrGlobal(own),
            Regions::OwnOrGlobal(_) | Regions::Any(_) => self,
        }
    }

    /// Whether a request may name this region.
    pub fn accepts(self, region: &str) -> bool {
        region == self.own()
            || match self {
                Regions::Own(_) => false,
                Regions::OwnOrGlobal(_) => region == GLOBAL,
                Regions::Any(_) => region.len() <= NAME_BYTES_MAX,
            }
    }
}

impl<'a> From<&'a str> for Regions<'a> {
    fn from(own: &'a str) -> Regions<'a> {
        Regions::Own(own)
    }
}
