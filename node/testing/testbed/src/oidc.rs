//! A small provider of OpenID Connect, with the issuer `http://localhost:PORT/o/` and the one client `stint`. It checks
//! the client's secret, the redirect URI and PKCE, and accepts each code once. `GET /login?account=NAME` signs in.
//!
//! The JSON of `POST /plan` says how it behaves until the next plan. The answer counts the requests for each path since
//! the previous plan.
//!
//! | key | effect |
//! |---|---|
//! | `claims` | what it says about whoever signs in |
//! | `userinfo`, `token` | claims to replace at the userinfo endpoint, or in the ID token |
//! | `signature` | `foreign` (another key), `none`, or `secret` (HS256 with the client's secret) |
//! | `rotate` | replace the signing key, permanently |
//! | `only_post` | accept the client's secret only in the form |
//! | `down` | answer every request with 503 |

use std::collections::HashMap;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::{Json, Router};
use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use ring::{digest, hmac};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use url::form_urlencoded;

const CLIENT: &str = "stint";

/// The fields of a query or a form, as a JSON object.
type Fields = Value;

/// A running provider.
pub struct Provider {
    stop: oneshot::Sender<()>,
    serving: JoinSet<std::io::Result<()>>,
}

struct State {
    issuer: String,
    redirect_uri: String,
    secret: String,
    key: EcdsaKeyPair,
    plan: Value,
    requests: HashMap<String, u32>,
    /// For each unused code, the account and its authorization request.
    codes: HashMap<String, (String, Fields)>,
}

impl Provider {
    /// Starts the provider on this port of loopback.
    pub async fn start(port: u16, redirect_uri: &str, secret: &str) -> Self {
        let state = Arc::new(Mutex::new(State {
            issuer: format!("http://localhost:{port}/o/"),
            redirect_uri: redirect_uri.to_owned(),
            secret: secret.to_owned(),
            key: new_key(),
            plan: Value::Null,
            requests: HashMap::new(),
            codes: HashMap::new(),
        }));
        let answer = move |uri: Uri, headers: HeaderMap, body: Bytes| {
            std::future::ready(state.lock().answer(&uri, &headers, &body))
        };
        let listener = TcpListener::bind(("127.0.0.1", port)).await.expect("the port is free");
        let (stop, stopped) = oneshot::channel();
        let server = axum::serve(listener, Router::new().fallback(answer));
        let mut serving = JoinSet::new();
        serving.spawn(server.with_graceful_shutdown(async { stopped.await.unwrap_or_default() }).into_future());
        Self { stop, serving }
    }

    /// Stops the provider, and closes its port and connections.
    pub async fn stop(self) {
        drop(self.stop);
        self.serving.join_all().await;
    }
}

impl State {
    fn answer(&mut self, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> Response {
        if uri.path() == "/plan" {
            self.plan = serde_json::from_slice(body).expect("a plan is JSON");
            if self.plan["rotate"] == true {
                self.key = new_key();
            }
            return Json(std::mem::take(&mut self.requests)).into_response();
        }
        *self.requests.entry(uri.path().to_owned()).or_default() += 1;
        let header = |name: &str, prefix: &str| headers.get(name)?.to_str().ok()?.strip_prefix(prefix);
        let query = fields(uri.query().unwrap_or_default().as_bytes());
        // Both the session's cookie and the access token are just the account's name.
        match (uri.path(), header("cookie", "sessionid="), header("authorization", "Bearer ")) {
            _ if self.plan["down"] == true => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            ("/o/.well-known/openid-configuration", ..) => Json(self.configuration()).into_response(),
            ("/o/.well-known/jwks.json", ..) => Json(json!({ "keys": [self.public_key()] })).into_response(),
            ("/login", ..) => [("set-cookie", format!("sessionid={}", text(&query["account"])))].into_response(),
            ("/o/authorize/", Some(account), _) => self.authorize(account, query),
            ("/o/token/", ..) => self.exchange(header("authorization", "Basic "), &fields(body)),
            ("/o/userinfo/", _, Some(account)) => {
                Json(self.claims(&json!({ "sub": account }), "userinfo")).into_response()
            }
            _ => StatusCode::NOT_FOUND.into_response(),
        }
    }

    fn configuration(&self) -> Value {
        let issuer = &self.issuer;
        let method = if self.plan["only_post"] == true { "client_secret_post" } else { "client_secret_basic" };
        json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}authorize/"),
            "token_endpoint": format!("{issuer}token/"),
            "userinfo_endpoint": format!("{issuer}userinfo/"),
            "jwks_uri": format!("{issuer}.well-known/jwks.json"),
            "response_types_supported": ["code"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["ES256", "HS256"],
            "token_endpoint_auth_methods_supported": [method],
        })
    }

    fn public_key(&self) -> Value {
        let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
        json!({ "kty": "EC", "crv": "P-256", "use": "sig", "kid": encode(&x[..6]), "x": encode(x), "y": encode(y) })
    }

    fn authorize(&mut self, account: &str, request: Fields) -> Response {
        if request["client_id"] != CLIENT || request["redirect_uri"] != self.redirect_uri {
            return refusal(StatusCode::BAD_REQUEST, "invalid_request");
        }
        let code = hash(&request.to_string());
        let back = format!("{}?code={code}&state={}", self.redirect_uri, text(&request["state"]));
        self.codes.insert(code, (account.to_owned(), request));
        Redirect::to(&back).into_response()
    }

    fn exchange(&mut self, basic: Option<&str>, form: &Fields) -> Response {
        let is_client = if self.plan["only_post"] == true {
            form["client_id"] == CLIENT && form["client_secret"] == self.secret
        } else {
            // HTTP Basic credentials: `NAME:SECRET`, each form-urlencoded.
            let pair = BASE64_STANDARD.decode(basic.unwrap_or_default()).unwrap_or_default();
            fields(String::from_utf8_lossy(&pair).replacen(':', "=", 1).as_bytes())[CLIENT] == self.secret
        };
        if !is_client {
            return refusal(StatusCode::UNAUTHORIZED, "invalid_client");
        }
        let (code, challenge) = (text(&form["code"]), hash(text(&form["code_verifier"])));
        let is_valid = form["redirect_uri"] == self.redirect_uri
            && self.codes.get(code).is_some_and(|(_, request)| request["code_challenge"] == challenge);
        let Some((account, request)) = is_valid.then(|| self.codes.remove(code)).flatten() else {
            return refusal(StatusCode::BAD_REQUEST, "invalid_grant");
        };
        let now = UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs();
        let required = json!({
            "iss": self.issuer, "aud": CLIENT, "sub": account, "nonce": request["nonce"], "iat": now, "exp": now + 300,
        });
        let token = self.sign(&self.claims(&required, "token"));
        Json(json!({ "token_type": "Bearer", "access_token": account, "id_token": token })).into_response()
    }

    /// Merges the claims in `required`, `plan["claims"]` and `plan[replacements]`. Later values win.
    fn claims(&self, required: &Value, replacements: &str) -> Value {
        let layers = [required, &self.plan["claims"], &self.plan[replacements]];
        layers.into_iter().filter_map(Value::as_object).flat_map(Clone::clone).collect()
    }

    fn sign(&self, claims: &Value) -> String {
        let signer = text(&self.plan["signature"]);
        let algorithm = match signer {
            "none" => "none",
            "secret" => "HS256",
            _ => "ES256",
        };
        let header = json!({ "alg": algorithm, "kid": self.public_key()["kid"] });
        let message = format!("{}.{}", encode(header.to_string()), encode(claims.to_string()));
        let by = |key: &EcdsaKeyPair| encode(key.sign(&SystemRandom::new(), message.as_bytes()).expect("it can sign"));
        let signature = match signer {
            "none" => String::new(),
            "secret" => {
                encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes()), message.as_bytes()))
            }
            "foreign" => by(&new_key()),
            _ => by(&self.key),
        };
        format!("{message}.{signature}")
    }
}

fn new_key() -> EcdsaKeyPair {
    let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
    let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("the system has random numbers");
    EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).expect("it was just generated")
}

fn fields(encoded: &[u8]) -> Fields {
    form_urlencoded::parse(encoded).into_owned().collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn hash(text: &str) -> String {
    encode(digest::digest(&digest::SHA256, text.as_bytes()))
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

fn refusal(status: StatusCode, error: &str) -> Response {
    (status, Json(json!({ "error": error }))).into_response()
}
