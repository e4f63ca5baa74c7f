//! Edge cases of validating ID tokens. `tests/interop/sso.rs` has tokens of a real provider.

use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::json;

use super::*;

const EXPECTED: Expected<'static> = Expected { issuer: GOOGLE, client_id: "stint", nonce: "once", now_ms: 1_000_000 };

fn claims() -> Value {
    json!({ "iss": GOOGLE, "aud": "stint", "exp": 1100, "nonce": "once", "sub": "17" })
}

fn accepts(changes: &Value) -> bool {
    let mut claims = claims().as_object().unwrap().clone();
    claims.extend(changes.as_object().unwrap().clone());
    EXPECTED.check(&claims).is_ok()
}

#[test]
fn every_required_claim_must_be_there() {
    assert!(accepts(&json!({})));
    for claim in ["iss", "aud", "exp", "nonce", "sub"] {
        assert!(!accepts(&json!({ claim: null })), "{claim}");
    }
    for subject in [json!(""), json!("a\0"), json!("a".repeat(256)), json!(17)] {
        assert!(!accepts(&json!({ "sub": subject })), "{subject}");
    }
}

#[test]
fn only_google_may_leave_out_the_scheme_of_its_issuer() {
    assert!(accepts(&json!({ "iss": "accounts.google.com" })));
    assert!(!accepts(&json!({ "iss": "https://accounts.google.com/" })));
    let other = Expected { issuer: "https://id.example.com", ..EXPECTED };
    assert!(!other.is_issuer("id.example.com") && !other.is_issuer("accounts.google.com"));
}

#[test]
fn a_token_for_several_audiences_must_have_been_issued_to_this_client() {
    assert!(accepts(&json!({ "aud": ["stint"] })));
    assert!(accepts(&json!({ "aud": ["wiki", "stint"], "azp": "stint" })));
    assert!(!accepts(&json!({ "aud": ["wiki", "stint"] })));
    assert!(!accepts(&json!({ "aud": "stint", "azp": "wiki" })));
    assert!(!accepts(&json!({ "aud": "wiki", "azp": "stint" })));
}

#[test]
fn the_clocks_may_differ_by_a_minute() {
    assert!(accepts(&json!({ "exp": 940.5, "nbf": 1060 })));
    assert!(!accepts(&json!({ "exp": 940 })));
    assert!(!accepts(&json!({ "nbf": 1061 })));
}

#[test]
fn a_signature_counts_only_with_the_named_key_and_a_plain_header() {
    let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let private = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let pair = EcdsaKeyPair::from_pkcs8(algorithm, private.as_ref(), &random).unwrap();
    let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
    let key = json!({ "kty": "EC", "crv": "P-256", "kid": "one", "x": encode(x), "y": encode(y) });
    let keys: CoreJsonWebKeySet = serde_json::from_value(json!({ "keys": [{ "kty": "unknown" }, key] })).unwrap();
    let accepts = |header: Value| {
        let signed = [header, claims()].map(|part| encode(part.to_string().as_bytes())).join(".");
        let token = format!("{signed}.{}", encode(pair.sign(&random, signed.as_bytes()).unwrap().as_ref()));
        IdToken::parse(&token).and_then(|token| token.verify(&keys, &EXPECTED)).is_ok()
    };
    assert!(accepts(json!({ "alg": "ES256", "kid": "one" })));
    assert!(accepts(json!({ "alg": "ES256" })));
    assert!(!accepts(json!({ "alg": "ES256", "kid": "two" })));
    assert!(!accepts(json!({ "alg": "RS256" })));
    assert!(!accepts(json!({ "alg": "ES256", "crit": ["b64"] })));
}
