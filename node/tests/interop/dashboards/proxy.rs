//! The metric with which the Compose fleet's nginx reports its certificate.

use std::path::Path;

use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use tokio::process::Command;

/// Creates a certificate that has expired, and writes the page `metrics` about it to `dir`. The page is written by the
/// function `report` of `compose/nginx/start`.
pub(super) async fn report_expired_certificate(dir: &Path) {
    let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    params.not_after = date_time_ymd(2001, 1, 1);
    let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap().pem();
    std::fs::write(dir.join("cert.pem"), certificate).unwrap();

    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../compose/nginx/start");
    let script = std::fs::read_to_string(script).unwrap().replace("/tmp/", &format!("{}/", dir.display()));
    let (_, report) = script.split_once("\nreport() {\n").expect("the script has this function");
    let (report, _) = report.split_once("\n}\n").expect("the function ends");
    let report = format!("report() {{\n{report}\n}}\nreport");
    let reported = Command::new("sh").args(["-euc", &report]).env("serving", dir).status().await;
    assert!(reported.unwrap().success());
}
