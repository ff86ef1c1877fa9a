//! A session is a cookie that every gateway can open and none stores.
//!
//! The cookie is `ACCESS-KEY.SEALED`. The sealed part has the session's id, its start and its last use. The key pair is the
//! seal's associated data, so a session ends when the secret changes, although the cookie does not contain it. A temporary key's
//! token follows as a third part; it signs nothing without that secret.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use esker_access::Principal;
use esker_env::Random;
use esker_gateway::{ConsoleSession, Identity, KeyHolder, LocalClient, SecretKey, SessionCheck};
use esker_types::Timestamp;
use sha2::{Digest as _, Sha256};
use std::sync::Arc;
use subtle::ConstantTimeEq as _;

const IDLE_SECONDS_MAX: u64 = 3600;
/// The cookie is renewed when its last use is this old.
const RENEWAL_SECONDS: u64 = 60;

/// What a session acts with.
#[derive(Clone)]
pub(crate) struct Key {
    pub(crate) access_key: String,
    /// Only a temporary key has one.
    pub(crate) token: Option<String>,
}

impl Key {
    pub(crate) fn identity(&self) -> Identity {
        match self.clone() {
            Key { access_key, token: Some(token) } => Identity::Temporary { access_key, token },
            Key { access_key, token: None } => Identity::AccessKey(access_key),
        }
    }
}

/// A cookie as the browser sent it, not yet verified.
pub(crate) struct Cookie {
    pub(crate) key: Key,
    sealed: Vec<u8>,
}

impl Cookie {
    pub(crate) fn parse(value: &str) -> Option<Cookie> {
        let mut parts = value.splitn(3, '.');
        let access_key = String::from_utf8(BASE64.decode(parts.next()?).ok()?).ok()?;
        let sealed = BASE64.decode(parts.next()?).ok()?;
        Some(Cookie { key: Key { access_key, token: parts.next().map(str::to_owned) }, sealed })
    }
}

/// Somebody who is signed in.
#[derive(Clone)]
pub(crate) struct Session {
    pub(crate) key: Key,
    pub(crate) secret: SecretKey,
    holder: KeyHolder,
    person: String,
    id: u128,
    /// In seconds, as is `used`.
    began: u64,
    used: u64,
}

impl Session {
    /// Begins a session if `secret` is the holder's.
    pub(crate) fn begin(
        key: Key,
        secret: &str,
        holder: KeyHolder,
        now: Timestamp,
        random: &dyn Random,
    ) -> Option<Session> {
        // Digests have the same length, so not even the secret's length shows in the time taken.
        let given = Sha256::digest(secret);
        let is_given = |known: &&SecretKey| bool::from(Sha256::digest(known.expose())[..].ct_eq(&given[..]));
        let secret = holder.secrets.iter().find(is_given)?.clone();
        let (id, now) = (random_u128(random), now.seconds());
        Some(Session { key, secret, person: person(&holder), holder, id, began: now, used: now })
    }

    /// Opens a cookie. `None`: it is forged, or the session has ended.
    pub(crate) fn resume(cookie: Cookie, holder: KeyHolder, now: Timestamp) -> Option<Session> {
        let Cookie { key, sealed } = cookie;
        let (text, secret) = holder.secrets.iter().find_map(|secret| {
            Some((
                holder.identity_key.open_cookie(&seal_name(&key.access_key, secret), &sealed)?,
                secret.clone(),
            ))
        })?;
        let (id, times) = text.split_first_chunk()?;
        let (began, used) = times.split_first_chunk()?;
        let (id, began) = (u128::from_be_bytes(*id), u64::from_be_bytes(*began));
        let used = u64::from_be_bytes(used.try_into().ok()?);
        let ends = (began + ConsoleSession::AGE_SECONDS_MAX).min(used + IDLE_SECONDS_MAX);
        // One that began under a wrong clock would otherwise last until that time comes.
        (began.saturating_sub(IDLE_SECONDS_MAX)..ends).contains(&now.seconds()).then_some(Session {
            key,
            secret,
            person: person(&holder),
            holder,
            id,
            began,
            used,
        })
    }

    /// Lets the gateway notice that the session was revoked while a form or an upload was arriving.
    pub(crate) fn check(&self, gateway: &LocalClient) -> SessionCheck {
        let (session, gateway) = (self.clone(), gateway.clone());
        SessionCheck(Arc::new(move |holder: &KeyHolder| {
            holder.secrets.contains(&session.secret) && !gateway.is_signed_out(&session.name())
        }))
    }

    pub(crate) fn needs_renewal(&self, now: Timestamp) -> bool {
        now.seconds() >= self.used + RENEWAL_SECONDS
    }

    /// The cookie's value, with `now` as the last use.
    pub(crate) fn seal(&self, now: Timestamp, random: &dyn Random) -> Option<String> {
        let text =
            [&self.id.to_be_bytes()[..], &self.began.to_be_bytes(), &now.seconds().to_be_bytes()].concat();
        let name = seal_name(&self.key.access_key, &self.secret);
        let sealed = self.holder.identity_key.seal_cookie(&name, random_u128(random).to_be_bytes(), &text)?;
        let parts = [BASE64.encode(&self.key.access_key), BASE64.encode(sealed)];
        Some(Vec::from_iter(parts.into_iter().chain(self.key.token.clone())).join("."))
    }

    /// The token that changes must carry. It is masked anew for each page, so the size of compressed pages can't reveal it.
    pub(crate) fn token(&self, random: &dyn Random) -> String {
        let mask = random_u128(random);
        format!("{mask:x}-{:x}", mask ^ self.id)
    }

    pub(crate) fn accepts(&self, token: &str) -> bool {
        let number = |text| u128::from_str_radix(text, 16).ok();
        let id = token.split_once('-').and_then(|(mask, masked)| Some(number(mask)? ^ number(masked)?));
        id.is_some_and(|id| id.to_be_bytes()[..].ct_eq(&self.id.to_be_bytes()[..]).into())
    }

    pub(crate) fn user_name(&self) -> &str {
        match &self.holder.caller.principal {
            Principal::User(user) => &user.arn.name,
            Principal::Session(session) => &session.name,
            _ => "root",
        }
    }

    /// The role of somebody who signed in through the identity provider.
    pub(crate) fn role(&self) -> Option<&str> {
        match &self.holder.caller.principal {
            Principal::Session(session) => Some(&session.role.name),
            _ => None,
        }
    }

    /// When its key stops working, if that is a temporary one.
    pub(crate) fn expires(&self) -> Option<Timestamp> {
        self.holder.expires
    }

    /// The session as signing out names it.
    pub(crate) fn name(&self) -> ConsoleSession<'_> {
        ConsoleSession { holder: &self.person, id: self.id, began: Timestamp::from_millis(self.began * 1000) }
    }
}

/// What stays the same when somebody gets another key: the provider's subject, or else the user's id.
fn person(holder: &KeyHolder) -> String {
    let subject = match &holder.caller.principal {
        Principal::Session(session) => session.claims.iter().find(|(claim, _)| claim.ends_with(":sub")),
        _ => None,
    };
    subject.map_or_else(|| holder.caller.principal.user_id(), |(claim, subject)| format!("{claim}={subject}"))
}

fn seal_name(access_key: &str, secret: &SecretKey) -> String {
    format!("{access_key}/{}", secret.expose())
}

fn random_u128(random: &dyn Random) -> u128 {
    let mut bytes = [0; 16];
    random.fill(&mut bytes);
    u128::from_be_bytes(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use esker_env::SeededRandom;
    use esker_iam::{Caller, IdentityKey};
    use std::sync::Arc;

    fn holder(secret: &str) -> KeyHolder {
        KeyHolder {
            caller: Arc::new(Caller::new(Principal::Anonymous)),
            secrets: vec![SecretKey::new("another"), SecretKey::new(secret)],
            expires: None,
            identity_key: Arc::new(IdentityKey::new([7; 32])),
        }
    }

    fn key() -> Key {
        Key { access_key: "key".to_owned(), token: None }
    }

    fn minute(number: u64) -> Timestamp {
        Timestamp::from_millis(number * 60_000)
    }

    #[test]
    fn a_session_ends_when_idle_when_old_and_with_its_secret() {
        let random = SeededRandom::new(1);
        let session = Session::begin(key(), "secret", holder("secret"), minute(0), &random).unwrap();
        let lasts = |used, now, secret| {
            let cookie = Cookie::parse(&session.seal(minute(used), &random).unwrap()).unwrap();
            Session::resume(cookie, holder(secret), minute(now)).is_some()
        };
        assert!(lasts(0, 59, "secret") && !lasts(0, 60, "secret"));
        assert!(lasts(700, 719, "secret") && !lasts(700, 720, "secret"));
        assert!(!lasts(0, 1, "changed"));
    }

    #[test]
    fn a_session_from_the_future_ends_when_the_time_is_set_back() {
        let random = SeededRandom::new(1);
        let session = Session::begin(key(), "secret", holder("secret"), minute(500), &random).unwrap();
        for (now, lasts) in [(499, true), (400, false)] {
            let cookie = Cookie::parse(&session.seal(minute(500), &random).unwrap()).unwrap();
            assert_eq!(Session::resume(cookie, holder("secret"), minute(now)).is_some(), lasts);
        }
    }

    #[test]
    fn a_token_counts_for_its_own_session_only() {
        let random = SeededRandom::new(1);
        let begin = |secret| Session::begin(key(), secret, holder("secret"), minute(0), &random);
        assert!(begin("secre").is_none());
        let (own, other) = (begin("secret").unwrap(), begin("secret").unwrap());
        assert!(own.accepts(&own.token(&random)));
        assert!(!own.accepts(&other.token(&random)) && !own.accepts("") && !own.accepts("0-0"));
        assert_ne!(own.token(&random), own.token(&random));
    }
}
