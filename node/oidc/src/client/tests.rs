//! The HTTP client for the provider.

use std::sync::Arc;

use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;

use super::*;

/// What a client gets from a server with a private certificate that answers once, with `head` and `body`.
async fn ask(is_trusted: bool, head: &str, body: &str) -> Result<Value, ProviderError> {
    let [own, other] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let ca = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca, if is_trusted { own.cert.pem() } else { other.cert.pem() }).unwrap();
    let key = PrivateKeyDer::Pkcs8(own.signing_key.serialize_der().into());
    let tls = stint_config::tls::server().with_single_cert(vec![own.cert.der().clone()], key);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let serve = async {
        let mut stream = TlsAcceptor::from(Arc::new(tls.unwrap())).accept(listener.accept().await?.0).await?;
        let _request = stream.read(&mut [0; 1024]).await?;
        stream.write_all(format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
        stream.shutdown().await
    };
    let client = ProviderClient::new(&url, Some(ca.path())).unwrap();
    tokio::join!(client.send(&url, None, None), serve).0?.json()
}

#[tokio::test]
async fn only_the_given_authority_is_trusted() {
    assert_eq!(ask(true, "200 OK", "7").await, Ok(7.into()));
    let error = ask(false, "200 OK", "7").await.unwrap_err().to_string();
    assert!(error.contains("invalid peer certificate"), "{error}");
}

#[tokio::test]
async fn redirects_and_answers_above_the_limit_are_refused() {
    let error = ask(true, "302 Found\r\nlocation: /elsewhere", "7").await.unwrap_err().to_string();
    assert!(error.ends_with("answered 302 Found"), "{error}");
    let error = ask(true, "200 OK", &format!("7{}", " ".repeat(MAX_REPLY))).await.unwrap_err().to_string();
    assert!(error.ends_with("length limit exceeded"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_provider_that_never_answers_is_given_up() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let error = ProviderClient::new(&url, None).unwrap().send(&url, None, None).await.err();
    assert_eq!(error, Some(ProviderError::Unavailable(format!("{url} did not answer within 4s"))));
}

#[test]
fn only_a_provider_on_this_machine_can_have_endpoints_without_tls() {
    let local = ProviderClient::new("http://127.0.0.1:9000", None).unwrap();
    let remote = ProviderClient { is_local: false, ..local.clone() };
    let allowed = |url| (local.endpoint(url).is_ok(), remote.endpoint(url).is_ok());
    assert_eq!(allowed("https://id.example.com/token"), (true, true));
    assert_eq!(allowed("http://localhost:9000/token"), (true, false));
    assert_eq!(allowed("http://id.example.com/token"), (false, false));
    assert_eq!(allowed("javascript:alert(1)"), (false, false));
}
