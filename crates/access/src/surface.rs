//! What Esker's own features obey beyond S3's rules (access 70 to 72).
//!
//! In S3, a Deny of `s3:GetObject` does not affect a request that names a version. Views, forks and jobs name versions on their
//! user's behalf, so under that rule alone they would bypass the usual Deny.

use crate::action::{Action, Scope};

/// In a public Allow of a bucket policy, extends the statement to [`Surface::History`]. It grants nothing by itself, and no
/// wildcard includes it. It has the prefix `s3:` because earlier releases can't load a bucket policy with any other.
pub(crate) const PUBLISH_HISTORY: &str = "s3:PublishHistory";

/// How a request reaches a bucket. Each surface is stricter than the one before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Surface {
    /// A client's own S3 request, which is decided as AWS would.
    #[default]
    S3,
    /// An S3 request that the console, a job or a command makes for its user. A Deny of the plain action applies, too.
    Tool,
    /// A view, the change feed, or another extension that can show removed versions. In addition, a public grant counts only if
    /// it names `s3:PublishHistory`.
    History,
}

/// Where the Deny of a plain action must apply in order to refuse a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// To the request's own resource.
    Same,
    /// To its bucket, whatever a list's parameters: a user who is confined to a folder is not locked out of the bucket.
    Bucket,
    /// To any object of its bucket, or to the one that it names, in any version.
    Objects,
}

/// Each plain action, and the one that S3 checks instead for a named version.
pub(crate) const VERSIONED: [(Action, Action); 10] = [
    (Action::GetObject, Action::GetObjectVersion),
    (Action::ListBucket, Action::ListBucketVersions),
    (Action::DeleteObject, Action::DeleteObjectVersion),
    (Action::GetObjectAcl, Action::GetObjectVersionAcl),
    (Action::GetObjectAttributes, Action::GetObjectVersionAttributes),
    (Action::GetObjectTagging, Action::GetObjectVersionTagging),
    (Action::GetObjectTorrent, Action::GetObjectVersionTorrent),
    (Action::PutObjectAcl, Action::PutObjectVersionAcl),
    (Action::PutObjectTagging, Action::PutObjectVersionTagging),
    (Action::DeleteObjectTagging, Action::DeleteObjectVersionTagging),
];

impl Surface {
    /// The header with which a command asks for [`Surface::Tool`]. It can only narrow permissions, so it needs no signature.
    pub const TOOL_HEADER: &str = "x-esker-tool";

    /// The plain actions whose explicit Deny also refuses `action`. They need no Allow.
    pub(crate) fn plain_actions(self, action: Action) -> impl Iterator<Item = (Action, Reach)> {
        use Action::*;
        let of_extension: &[(Action, Reach)] = match action {
            TakeSnapshot | LockSnapshot | FollowBucket | ManageReaders => &[(ListBucket, Reach::Bucket)],
            DropSnapshot => &[
                (DeleteObject, Reach::Objects),
                (DeleteObjectVersion, Reach::Objects),
                (ListBucket, Reach::Bucket),
            ],
            MirrorBucket => &[
                (GetObject, Reach::Objects),
                (GetObjectVersion, Reach::Objects),
                (ListBucket, Reach::Same),
                (ListBucketVersions, Reach::Same),
            ],
            _ => &[],
        };
        let of_version = if self == Surface::S3 { None } else { action.plain() };
        of_extension.iter().copied().chain(of_version.map(|plain| (plain, Reach::Same)))
    }
}

impl Action {
    /// The action that takes its place for a named version, or in a view.
    pub fn versioned(self) -> Option<Action> {
        VERSIONED.iter().find(|(plain, _)| *plain == self).map(|(_, versioned)| *versioned)
    }

    fn plain(self) -> Option<Action> {
        VERSIONED.iter().find(|(_, versioned)| *versioned == self).map(|(plain, _)| *plain)
    }

    /// Whether it can reveal a removed version on [`Surface::History`]. That is every read of an object, except for uploads and
    /// for the plain actions, which a view replaces.
    pub(crate) fn reads_history(self) -> bool {
        match self {
            Action::ListBucketVersions => true,
            Action::ListMultipartUploadParts | Action::GetIncompleteUpload => false,
            _ => self.is_s3_read() && self.scope() == Some(Scope::Object) && self.versioned().is_none(),
        }
    }

    /// Whether it is an action of S3 that gets or lists something. A view allows no others.
    pub fn is_s3_read(self) -> bool {
        ["s3:Get", "s3:List"].iter().any(|start| self.text().starts_with(start))
    }
}
