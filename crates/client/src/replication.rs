//! Adds and removes single replication rules. S3 can only replace all of them, so the others are written back element for
//! element.

use crate::{Client, Error, Fields as _, Method, Request};
use esker_s3::replication::ReplicationConfiguration;
use esker_s3::xml::Element;
use esker_s3::xml::read::replication_configuration;
use esker_types::BucketName;

const NAME: &str = "replication";
const ROOT: &str = "ReplicationConfiguration";

/// A rule to be added.
#[derive(Clone, Copy, Debug)]
pub struct NewRule<'a> {
    /// Its id; empty for the server to choose.
    pub id: &'a str,
    /// The name of a store among the targets of the caller's account.
    pub target: &'a str,
    /// The bucket there.
    pub destination: &'a str,
    /// What the keys begin with.
    pub prefix: &'a str,
    /// Whether it sends delete markers.
    pub sends_markers: bool,
    /// Whether it also sends the objects that exist already.
    pub sends_existing: bool,
}

impl NewRule<'_> {
    fn element(self) -> Element {
        let status = |is_enabled: bool| leaf("Status", if is_enabled { "Enabled" } else { "Disabled" });
        let destination = leaf("Bucket", &format!("arn:aws:s3:::{}", self.destination));
        let children = vec![
            leaf("ID", self.id),
            status(true),
            parent("Filter", vec![leaf("Prefix", self.prefix)]),
            parent("DeleteMarkerReplication", vec![status(self.sends_markers)]),
            parent("ExistingObjectReplication", vec![status(self.sends_existing)]),
            parent("Destination", vec![destination]),
        ];
        parent("Rule", children)
    }
}

/// The name of the target in a configuration's `Role`.
pub fn target_of(role: &str) -> &str {
    role.rsplit('/').next().unwrap_or(role)
}

impl Client {
    /// A bucket's replication rules, if it has any.
    pub async fn replication(&self, bucket: &str) -> Result<Option<ReplicationConfiguration>, Error> {
        let Some(text) = self.configuration(bucket, NAME).await? else { return Ok(None) };
        replication_configuration(text.as_bytes()).map(Some).map_err(|_| Error::unreadable(&text))
    }

    /// Adds a rule. All rules then act with the caller's permissions.
    pub async fn add_replication_rule(&self, bucket: &str, rule: NewRule<'_>) -> Result<(), Error> {
        if let Err(why) = BucketName::parse(rule.destination) {
            return Err(Error::Config(format!("{:?} is not a bucket's name: {why}", rule.destination)));
        }
        let mut stored = self.xml_configuration(bucket, NAME, ROOT).await?;
        match stored.optional("Role") {
            Some(role) if target_of(&role) != rule.target => {
                return Err(Error::Config(format!(
                    "{bucket} replicates to {}, and can have only one target; remove its rules first",
                    target_of(&role)
                )));
            }
            Some(_) => {}
            None => {
                let account = self.own_account().await?;
                let role = format!("arn:aws:iam::{account}:role/{}", rule.target);
                stored = parent(ROOT, vec![leaf("Role", &role)]);
            }
        }
        stored.children.push(rule.element());
        self.configure(bucket, NAME, Some(stored.to_xml())).await
    }

    /// Removes a rule, and with the last one the backlog. False if the bucket has none with this id.
    pub async fn remove_replication_rule(&self, bucket: &str, id: &str) -> Result<bool, Error> {
        let mut stored = self.xml_configuration(bucket, NAME, ROOT).await?;
        let position = stored.children.iter().position(|it| it.name == "Rule" && it.field("ID") == id);
        let Some(position) = position else { return Ok(false) };
        stored.children.remove(position);
        if stored.find("Rule").is_none() {
            return self.configure(bucket, NAME, None).await.map(|()| true);
        }
        // The store of the other rules may be down.
        let request = Request::bucket(Method::PUT, bucket).flag(NAME).checked_body(stored.to_xml());
        self.send(request.header("x-amz-skip-destination-validation", "true")).await?;
        Ok(true)
    }
}

fn leaf(name: &str, text: &str) -> Element {
    Element { name: name.to_owned(), text: text.to_owned(), children: Vec::new() }
}

fn parent(name: &str, children: Vec<Element>) -> Element {
    Element { children, ..leaf(name, "") }
}
