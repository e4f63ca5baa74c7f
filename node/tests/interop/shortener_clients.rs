//! Unmodified clients from PyPI.

use tokio::process::Command;

use crate::python::python_environment;
use crate::support::{DEADLINE, Program, run_client};

const CLIENTS: &str = r#"
import hashlib, sys, time, xml.etree.ElementTree
import httpx, requests, yourls
from mcp_shlink.client import ShlinkClient
from mcp_shlink.models import CreateShortUrlRequest
base, key, token = sys.argv[1:]
api, target, title = base + "/yourls-api.php", "https://example.com/?a=1&b=2", "Tom & <Jerry> ]]> é"

def error(call, *arguments):
    try:
        call(*arguments)
    except Exception as failure:
        return failure

client = yourls.YOURLSClient(api, signature=token)
first, named = client.shorten(target), client.shorten("https://example.org/", keyword="sale", title=title)
assert client.shorten(target).shorturl == first.shorturl == f"{base}/{first.keyword}"
assert client.expand(first.shorturl) == client.expand(first.keyword) == target
assert (client.url_stats("sale").title, client.url_stats(named.shorturl).clicks) == (title, 0)
for order in ("top", "bottom", "rand", "last"):
    links, totals = client.stats(order, 2)
    assert {link.shorturl for link in links} == {first.shorturl, named.shorturl} and totals == client.db_stats()
assert yourls.YOURLSClient(api, username="anybody", password=token).db_stats().total_links == 2
for failure in [
    error(client.shorten, ""), error(client.shorten, named.shorturl), error(client.shorten, target, "sale"),
    error(client.expand, "none"), error(yourls.YOURLSClient(api, signature="wrong").db_stats),
]:
    print(type(failure).__name__, failure.response.status_code)

now = str(int(time.time()))
for name in ("md5", "sha1", "sha256", "sha384", "sha512"):
    for signed in (now + token, token + now):
        signature = hashlib.new(name, signed.encode()).hexdigest()
        form = dict(action="expand", shorturl="sale", timestamp=now, hash=name, signature=signature)
        assert xml.etree.ElementTree.fromstring(requests.post(api, data=form).content).findtext("title") == title

shlink = ShlinkClient(base, key)
request = CreateShortUrlRequest(
    long_url=target, custom_slug="fair", tags=["a"], max_visits=3, valid_until="2099-01-31T12:00:00+01:00"
)
assert shlink.create_short_url(request).short_url == base + "/fair"
shown = shlink.get_short_url("fair")
print(shown.long_url, shown.tags, sorted(shown.meta.items()))
print(error(shlink.create_short_url, request).response.json()["type"])
shlink.delete_short_url("fair")
print(error(shlink.get_short_url, "fair").response.json()["type"])
"#;

const EXPECTED: &str = "\
YOURLSNoURLError 400
YOURLSNoLoopError 400
YOURLSHTTPError 400
YOURLSHTTPError 404
YOURLSHTTPError 403
https://example.com/?a=1&b=2 ['a'] [('maxVisits', 3), ('validSince', None), ('validUntil', '2099-01-31T11:00:00+00:00')]
https://shlink.io/api/error/non-unique-slug
https://shlink.io/api/error/short-url-not-found
";

#[tokio::test]
async fn the_packages_yourls_and_mcp_shlink_work_with_a_new_address_and_key() {
    // The client in mcp-shlink needs only httpx and pydantic. Its other dependencies are for its MCP server.
    let packages = ["yourls==1.2.3", "httpx==0.28.1", "pydantic==2.12.5"];
    let venv = python_environment("compat-python", &[&packages, &["--no-deps", "mcp-shlink==0.1.6"]]).await;
    let dir = tempfile::tempdir().unwrap();
    let program = Program::start(&dir.path().join("data")).await;
    let token = String::from_utf8(run_client(&program, &["keys", "token"]).await.stdout).unwrap();
    let mut python = Command::new(format!("{venv}/bin/python"));
    python.args(["-c", CLIENTS, &program.base, &program.key, token.trim()]).env_clear().kill_on_drop(true);
    let output = tokio::time::timeout(DEADLINE, python.output()).await.unwrap().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(&output.stdout), EXPECTED);
}
