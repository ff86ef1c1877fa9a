//! Checks the one-time codes of MFA devices.

use super::Directory;
use crate::rows::{CodeUse, Details, Device, Entity, EntityId, Holder, Row, RowName};
use crate::seal::{IdentityKey, Purpose};
use crate::totp::Code;
use bytes::Bytes;
use esker_access::{EntityArn, Principal};
use esker_types::Timestamp;
use ring::digest::{SHA256, digest};

/// How long a code is good once more for what it was used for: SDKs repeat a request whose reply was lost (object-api 18).
const AGAIN_SECONDS: u64 = 90;

/// A code that is right, and which it is. Whoever accepts it must see to it that it counts only once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MfaCode {
    /// The device's id.
    pub(crate) device: EntityId,
    /// The number of the code: how many steps of 30 seconds there were since 1970.
    pub(crate) step: u64,
}

impl Directory {
    /// Checks a code that a principal gives with a device's serial number, which is its ARN. `None`: it is not theirs, not right,
    /// or used up.
    pub(crate) fn mfa_code(
        &self,
        key: &IdentityKey,
        principal: &Principal,
        serial: &str,
        code: &str,
        now: Timestamp,
    ) -> Option<MfaCode> {
        let (entity, device, seed) = self.device_of(key, principal, serial)?;
        let step = Code::parse(code)?.step(&seed, now, device.used)?;
        Some(MfaCode { device: entity.id.clone(), step })
    }

    /// Uses up a code for one thing. `proof` is a device's serial number, a space and the code; `purpose` tells the thing from all
    /// others. Gives the rows that must be committed before the thing is done, which fit only this version of the directory. There
    /// are none if the code was used for the same thing just now.
    ///
    /// `None`: the code is not the principal's, not right, or used up.
    pub fn use_mfa_code(
        &self,
        key: &IdentityKey,
        principal: &Principal,
        proof: &str,
        purpose: &[u8],
        now: Timestamp,
    ) -> Option<Vec<(String, Option<Bytes>)>> {
        let (serial, code) = proof.split_once(' ')?;
        let (entity, device, seed) = self.device_of(key, principal, serial)?;
        let purpose: String =
            digest(&SHA256, purpose).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
        let code = Code::parse(code)?;
        let is_recent = |used: &&CodeUse| used.at.0 + AGAIN_SECONDS >= now.seconds();
        let mut recent = device.uses.iter().filter(is_recent);
        if recent.clone().any(|used| used.purpose == purpose && Code::of(&seed, used.step) == code) {
            return Some(Vec::new());
        }
        let step = code.step(&seed, now, device.used)?;
        let mut uses: Vec<CodeUse> = recent.by_ref().cloned().collect();
        uses.push(CodeUse { step, purpose, at: now.into() });
        let details = Details::Device(Device { used: step, uses, ..device.clone() });
        let row = Row::Entity(Entity { details, ..entity.clone() });
        Some(vec![(RowName::Entity(entity.id.clone()).to_string(), Some(row.encode()))])
    }

    /// A principal's device with this serial number, and what its codes follow from.
    fn device_of(
        &self,
        key: &IdentityKey,
        principal: &Principal,
        serial: &str,
    ) -> Option<(&Entity, &Device, Vec<u8>)> {
        let holder = match principal {
            Principal::Root(_) => Holder::Root,
            Principal::User(user) => Holder::User(EntityId::parse(user.id.as_str())?),
            Principal::Session(_) | Principal::Federated(_) | Principal::Anonymous => return None,
        };
        let arn = EntityArn::parse(serial)
            .filter(|arn| principal.account().is_some_and(|own| own.id == arn.account))?;
        let entity = self.by_arn(&arn).filter(|device| device.is_held_by(&holder))?;
        let device = entity.device()?;
        let seed = key.open(Purpose::Device, entity.id.as_str(), &device.seed)?;
        Some((entity, device, seed))
    }
}
