//! What is refused when a policy is put: statements that can't do what their author meant.
//!
//! These checks are no part of parsing, because policies that were stored without them must still load.

use super::error::{MalformedPolicy, Problem};
use super::{Effect, Listing, Policy, PolicyKind, PrincipalName, Statement};
use crate::action::{Action, ActionSet, Scope, names_amazon_only_action};
use crate::condition::{Condition, Key, KeyName};
use crate::context::Keys;
use crate::surface::PUBLISH_HISTORY;

/// An identity provider that issues tokens to all its customers under one URL, and for any audience.
struct SharedProvider {
    name: &'static str,
    /// A pattern for the subjects of one customer. All subjects begin with its first word.
    example: &'static str,
    /// The claims that identify a customer.
    claims: &'static [&'static str],
}

const SHARED_PROVIDERS: [SharedProvider; 4] = [
    SharedProvider {
        name: "token.actions.githubusercontent.com",
        example: "repo:OWNER/*",
        claims: &[
            "sub",
            "job_workflow_ref",
            "workflow_ref",
            "repository",
            "repository_id",
            "repository_owner",
            "repository_owner_id",
        ],
    },
    SharedProvider {
        name: "gitlab.com",
        example: "project_path:GROUP/*",
        claims: &["sub", "namespace_id", "namespace_path", "project_id", "project_path"],
    },
    SharedProvider {
        name: "app.terraform.io",
        example: "organization:NAME:*",
        claims: &["sub", "terraform_organization_id", "terraform_organization_name"],
    },
    SharedProvider {
        name: "agent.buildkite.com",
        example: "organization:NAME:*",
        claims: &["sub", "organization_slug"],
    },
];

impl Policy {
    /// Checks a policy that is about to be stored. Identity policies may have any actions, since published ones name some that
    /// don't exist. A mistake that is also in `stored`, the policy that it replaces, passes: it must not keep anybody from
    /// removing a grant.
    ///
    /// # Errors
    /// The first statement that can never match, that asks for a key without values, or that trusts strangers.
    pub fn check_new(&self, kind: PolicyKind<'_>, stored: Option<&Policy>) -> Result<(), MalformedPolicy> {
        let stored = stored.map(Policy::statements).unwrap_or_default();
        for (number, statement) in self.statements.iter().enumerate() {
            let checked = match (kind, statement.actions.listing) {
                (PolicyKind::Bucket(_), _) if stored.iter().any(|old| old.has_same_reach(statement)) => {
                    Ok(())
                }
                (PolicyKind::Bucket(bucket), listing) => {
                    let element = if listing == Listing::Listed { "Action" } else { "NotAction" };
                    statement.check_actions(bucket).map_err(|problem| (element, problem))
                }
                (PolicyKind::Trust, _) => {
                    statement.check_claims(self).map_err(|problem| ("Condition", problem))
                }
                _ => Ok(()),
            };
            let is_old = stored
                .iter()
                .any(|old| old.has_same_reach(statement) && old.conditions == statement.conditions);
            let checked = checked.and_then(|()| if is_old { Ok(()) } else { statement.check_keys(kind) });
            checked.map_err(|(element, problem)| MalformedPolicy {
                element: format!("Statement[{number}].{element}"),
                problem,
            })?;
        }
        Ok(())
    }
}

/// The scopes of the S3 actions for which `includes` holds.
fn scopes(includes: impl Fn(Action) -> bool) -> impl Iterator<Item = Scope> {
    Action::ALL.iter().copied().filter(move |action| includes(*action)).filter_map(Action::scope)
}

impl Statement {
    /// Whether both are the same in all that `check_actions` looks at.
    fn has_same_reach(&self, other: &Statement) -> bool {
        self.effect == other.effect && self.actions == other.actions && self.resources == other.resources
    }

    fn check_actions(&self, bucket: &str) -> Result<(), Problem> {
        let reaches = |scope| match &self.resources {
            Some(resources) if resources.listing == Listing::Listed => {
                resources.patterns.iter().any(|(_, pattern)| pattern.can_match_scope(bucket, scope))
            }
            _ => scope != Scope::Account,
        };
        let reached: Vec<Scope> =
            [Scope::Bucket, Scope::Object].into_iter().filter(|scope| reaches(*scope)).collect();
        let names = &self.actions.names;
        let mut inapplicable = Vec::new();
        for name in names {
            let named = ActionSet::named(name);
            let needed: Vec<Scope> = scopes(|action| named.contains(action)).collect();
            match needed.iter().find(|scope| **scope != Scope::Account).or(needed.first()) {
                None if name.eq_ignore_ascii_case(PUBLISH_HISTORY) => {
                    let extends = |action: &Action| {
                        action.reads_history()
                            && self.covers(*action)
                            && action.scope().is_some_and(|scope| reached.contains(&scope))
                    };
                    if !self.publishes_history() || !Action::ALL.iter().any(extends) {
                        let remedy =
                            "belongs in an Allow of `s3:GetObjectVersion` or `s3:ListBucketVersions`";
                        return Err(Problem::Inapplicable(name.clone(), remedy.to_owned()));
                    }
                }
                None if names_amazon_only_action(name) => {}
                None => return Err(Problem::UnknownAction(name.clone())),
                Some(_) if needed.iter().any(|scope| reached.contains(scope)) => {}
                Some(scope) => inapplicable.push(Problem::Inapplicable(name.clone(), remedy(bucket, *scope))),
            }
        }
        if self.actions.listing == Listing::Others {
            if scopes(|action| self.covers(action)).any(|scope| reached.contains(&scope)) {
                return Ok(());
            }
            return Err(Problem::Inapplicable(names.join("`, `"), "leaves no action for them".to_owned()));
        }
        // A surplus action in an `Allow` is harmless. In a `Deny` it is a protection that does not exist.
        let is_harmless = self.effect == Effect::Allow && inapplicable.len() < names.len();
        inapplicable.into_iter().next().filter(|_| !is_harmless).map_or(Ok(()), Err)
    }

    /// Refuses a key that never has a value, and names its element.
    fn check_keys(&self, kind: PolicyKind<'_>) -> Result<(), (&'static str, Problem)> {
        let is_decided = |action: &Action| match kind {
            PolicyKind::Bucket(_) => action.scope().is_some(),
            PolicyKind::Trust => action.service() == "sts",
            // No operation here passes a role.
            _ => *action != Action::PassRole,
        };
        let actions: Vec<Action> =
            Action::ALL.iter().copied().filter(|it| is_decided(it) && self.covers(*it)).collect();
        let may_name = |is_it: fn(&PrincipalName) -> bool| {
            self.principals()
                .is_none_or(|list| list.listing == Listing::Others || list.names.iter().any(is_it))
        };
        // Policies made for AWS have statements for its other services.
        if actions.is_empty() || !may_name(|name| !matches!(name, PrincipalName::Service(_))) {
            return Ok(());
        }
        let sees_token = kind == PolicyKind::Trust
            && may_name(|name| matches!(name, PrincipalName::Federated(_) | PrincipalName::Everybody));
        let is_valueless = |key: &&Key| {
            let has_value =
                sees_token && key.may_be_claim() || actions.iter().any(|action| key.is_given_for(*action));
            !has_value && !self.names_other_service(key.service())
        };
        // "Deny unless from this VPC" does what it says: no request comes from there.
        let is_exemption = |condition: &Condition| {
            is_valueless(&&condition.key)
                && self.effect == Effect::Deny
                && condition.holds(&Keys::NONE, self.effect)
        };
        let conditions =
            self.conditions.iter().filter(|it| !is_exemption(it) && !it.limits_transitive_tags());
        let in_conditions = conditions.flat_map(Condition::keys).map(|key| ("Condition", key));
        let in_resources = self.resources.iter().flat_map(|resources| {
            let element = if resources.listing == Listing::Listed { "Resource" } else { "NotResource" };
            resources.patterns.iter().flat_map(|(_, pattern)| pattern.keys()).map(move |key| (element, key))
        });
        let valueless = in_conditions.chain(in_resources).find(|(_, key)| is_valueless(key));
        valueless.map_or(Ok(()), |(element, key)| Err((element, Problem::Valueless(key.to_string()))))
    }

    /// Whether it lists an action of this service, and Esker has none.
    fn names_other_service(&self, service: &str) -> bool {
        let is_of =
            |name: &String| name.split_once(':').is_some_and(|(own, _)| own.eq_ignore_ascii_case(service));
        self.actions.names.iter().any(is_of) && ActionSet::named(&format!("{service}:*")).is_empty()
    }

    fn check_claims(&self, policy: &Policy) -> Result<(), Problem> {
        let Some(principals) = self.principals().filter(|list| list.listing == Listing::Listed) else {
            return Ok(());
        };
        let providers: Vec<&str> = principals.names.iter().filter_map(provider_name).collect();
        // Other principals may be sessions with the claims of any provider.
        if let Some(provider) = providers.first().filter(|_| providers.len() == principals.names.len()) {
            let keys = self.conditions.iter().flat_map(Condition::keys);
            let has_value = |key: &str| {
                providers.iter().chain(&["sts", "iam"]).any(|prefix| claim_name(key, prefix).is_some())
            };
            let mut foreign = keys.filter(|key| key.name() == KeyName::Foreign).map(ToString::to_string);
            if let Some(key) = foreign.find(|key| !has_value(key)) {
                return Err(Problem::ForeignClaim { key, provider: (*provider).to_owned() });
            }
        }
        if self.effect == Effect::Deny || !self.covers(Action::AssumeRoleWithWebIdentity) {
            return Ok(());
        }
        let is_open = |shared: &&SharedProvider| {
            let mut named = principals.names.iter().filter(|name| provider_name(name) == Some(shared.name));
            named.any(|name| !policy.statements.iter().any(|other| other.denies_strangers(shared, name)))
                && !self.conditions.iter().any(|it| it.demands_text() && shared.names_customers(it))
        };
        match SHARED_PROVIDERS.iter().find(is_open) {
            Some(shared) => Err(Problem::TrustsEverybody { provider: shared.name, example: shared.example }),
            None => Ok(()),
        }
    }

    /// Whether it denies every token of `provider` but those of certain customers.
    fn denies_strangers(&self, shared: &SharedProvider, provider: &PrincipalName) -> bool {
        let PrincipalName::Federated(arn) = provider else { return false };
        self.effect == Effect::Deny
            && self.covers(Action::AssumeRoleWithWebIdentity)
            && self.principals().is_some_and(|list| list.includes_provider(arn, Effect::Deny))
            && self.conditions.iter().all(|it| it.excludes_text() && shared.names_customers(it))
    }
}

impl SharedProvider {
    /// Whether each value that a condition lists begins with something that a customer has chosen.
    fn names_customers(&self, condition: &Condition) -> bool {
        let common = self.example.split_inclusive(':').next().unwrap_or_default();
        let names_customer =
            |text: &String| !common.starts_with(text.split(['*', '?']).next().unwrap_or_default());
        let key = condition.key.to_string();
        claim_name(&key, self.name)
            .is_some_and(|claim| self.claims.iter().any(|it| it.eq_ignore_ascii_case(claim)))
            && condition.texts.iter().all(names_customer)
    }
}

fn remedy(bucket: &str, scope: Scope) -> String {
    match scope {
        Scope::Account => "is about the account, and belongs in a user's policy".to_owned(),
        Scope::Bucket => format!("needs the bucket itself, `arn:aws:s3:::{bucket}`"),
        Scope::Object => format!("needs objects, such as `arn:aws:s3:::{bucket}/*`"),
    }
}

/// The URL, without `https://`, of the OpenID Connect provider that a principal is.
fn provider_name(principal: &PrincipalName) -> Option<&str> {
    let PrincipalName::Federated(arn) = principal else { return None };
    arn.split_once(":oidc-provider/").map(|(_, name)| name)
}

/// What follows `PROVIDER:` in a condition key.
fn claim_name<'k>(key: &'k str, provider: &str) -> Option<&'k str> {
    let (start, rest) = key.split_at_checked(provider.len())?;
    rest.strip_prefix(':').filter(|_| start.eq_ignore_ascii_case(provider))
}
