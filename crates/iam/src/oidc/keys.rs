//! A provider's public keys (RFC 7517), and the signatures that they verify (RFC 7518, 8037).

use super::decode;
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};
use serde::Deserialize;
use serde_json::Value;

/// Most keys that are tried for one token, so that a forged one costs little.
const TRIES_MAX: usize = 4;

/// The keys that an identity provider signs with.
#[derive(Debug, Default)]
pub struct ProviderKeys(Vec<Jwk>);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Jwk {
    kid: Option<String>,
    alg: Option<String>,
    r#use: Option<String>,
    kty: String,
    crv: String,
    n: String,
    e: String,
    x: String,
    y: String,
}

/// How a token is signed. Neither `none` nor an HMAC is among them: anybody could make those from public keys.
#[derive(Clone, Copy)]
pub(super) enum Algorithm {
    Rsa(&'static RsaParameters),
    /// With the name of its curve.
    Ecdsa(&'static str, &'static dyn VerificationAlgorithm),
    Ed25519,
}

impl Algorithm {
    pub(super) fn named(name: &str) -> Option<Algorithm> {
        Some(match name {
            "RS256" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => Algorithm::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => Algorithm::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => Algorithm::Ecdsa("P-256", &signature::ECDSA_P256_SHA256_FIXED),
            "ES384" => Algorithm::Ecdsa("P-384", &signature::ECDSA_P384_SHA384_FIXED),
            "EdDSA" => Algorithm::Ed25519,
            _ => return None,
        })
    }
}

impl ProviderKeys {
    /// Reads a key set; `None` if it is none. Keys of unknown form, or for encryption, are skipped.
    pub fn parse(document: &[u8]) -> Option<ProviderKeys> {
        let document: Value = serde_json::from_slice(document).ok()?;
        let keys = document["keys"].as_array()?.iter().filter_map(|key| Jwk::deserialize(key).ok());
        Some(ProviderKeys(keys.filter(|key| key.r#use.as_deref().is_none_or(|it| it == "sig")).collect()))
    }

    /// Whether there is a key with this id, or without an id any key.
    pub fn has(&self, id: Option<&str>) -> bool {
        self.with_id(id).next().is_some()
    }

    fn with_id(&self, id: Option<&str>) -> impl Iterator<Item = &Jwk> {
        self.0.iter().filter(move |key| id.is_none() || key.kid.as_deref() == id)
    }

    pub(super) fn verify(&self, id: Option<&str>, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        let fitting = self.with_id(id).filter(|key| key.alg.as_deref().is_none_or(|own| own == algorithm));
        fitting.take(TRIES_MAX).any(|key| key.verify(algorithm, message, signature).is_some())
    }
}

impl Jwk {
    fn verify(&self, algorithm: &str, message: &[u8], signed: &[u8]) -> Option<()> {
        match (Algorithm::named(algorithm)?, self.kty.as_str()) {
            (Algorithm::Rsa(parameters), "RSA") => {
                let key = RsaPublicKeyComponents { n: integer(&self.n)?, e: integer(&self.e)? };
                key.verify(parameters, message, signed).ok()
            }
            (Algorithm::Ecdsa(curve, algorithm), "EC") if curve == self.crv => {
                const UNCOMPRESSED: u8 = 4;
                let point = [vec![UNCOMPRESSED], decode(&self.x)?, decode(&self.y)?].concat();
                UnparsedPublicKey::new(algorithm, point).verify(message, signed).ok()
            }
            (Algorithm::Ed25519, "OKP") if self.crv == "Ed25519" => {
                UnparsedPublicKey::new(&signature::ED25519, decode(&self.x)?).verify(message, signed).ok()
            }
            _ => None,
        }
    }
}

/// Some providers write a leading zero as a sign, which ring refuses.
fn integer(text: &str) -> Option<Vec<u8>> {
    Some(decode(text)?.into_iter().skip_while(|byte| *byte == 0).collect())
}
