//! Who may do what, from the manual's rules. It shares no code with the product, and reads no policy.

/// One of the two accounts.
pub(super) type Account = usize;

/// The folder that a Deny of anything but lists is about.
pub(super) const GUARDED: &str = "hr/";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Right {
    Read,
    List,
    Write,
    Delete,
    Configure,
}

/// How a request reaches objects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Plain,
    /// S3's own requests for versions.
    Version,
    View,
    Snapshot,
}

/// One thing that a request must be allowed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Need {
    pub(super) right: Right,
    pub(super) route: Route,
    pub(super) key: &'static str,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Caller {
    /// None for a stranger, who does not sign.
    pub(super) account: Option<Account>,
    pub(super) is_read_only: bool,
    pub(super) deny: Option<Right>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Bucket {
    /// Differs between buckets of one name.
    pub(super) incarnation: u32,
    pub(super) owner: Account,
    pub(super) blocks_sse_c: bool,
    pub(super) grant: Option<Grant>,
    /// What it denies to everybody.
    pub(super) deny: Option<Right>,
}

/// What a bucket allows to others than its owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Grant {
    /// All work with objects, to the other account.
    Partner,
    /// Reading and listing, to everybody.
    Public,
    /// The same, also in the past.
    PublicHistory,
}

impl Caller {
    pub(super) const STRANGER: Caller = Caller { account: None, is_read_only: true, deny: None };

    pub(super) fn may(self, bucket: Bucket, Need { right, route, key }: Need) -> bool {
        let only_reads = matches!(right, Right::Read | Right::List);
        // access 19, 70: only S3's own requests for versions pass a Deny of the plain action.
        let is_denied = [self.deny, bucket.deny].contains(&Some(right))
            && (right == Right::List || key.starts_with(GUARDED))
            && route != Route::Version;
        // access 9, 72
        let is_welcome = match bucket.grant {
            _ if self.account == Some(bucket.owner) => true,
            Some(Grant::Partner) => self.account.is_some() && right != Right::Configure,
            Some(Grant::Public) => only_reads && matches!(route, Route::Plain | Route::Version),
            Some(Grant::PublicHistory) => only_reads,
            None => false,
        };
        !is_denied && is_welcome && (only_reads || !self.is_read_only)
    }
}
