//! Lines to copy that get an ID from this node. They read the API key from `STINT_KEY`, because no page shows a key.

use axum::http::{HeaderMap, header};
use stint_api::http::state::{HttpSettings, RespPort};
use stint_idgen::allocator::NamespaceName;
use url::Url;

pub(super) struct Snippet {
    pub(super) title: &'static str,
    pub(super) code: String,
    /// False for code that needs one of the clients.
    pub(super) is_command: bool,
}

pub(super) fn snippets(settings: &HttpSettings, request: &HeaderMap, name: &NamespaceName) -> Vec<Snippet> {
    // Nodes that serve only IDs rarely have a public URL. Its default, a loopback address, is useless from elsewhere.
    let called = if settings.is_local && settings.base_path().is_empty() { called_url(request) } else { None };
    let url =
        called.filter(|_| settings.public_url.starts_with("http:")).unwrap_or_else(|| settings.public_url.clone());
    let url = url.replace('\'', "%27");
    let curl = format!("curl -s -X POST '{url}/api/v1/namespaces/{name}/next' -H \"X-Api-Key: $STINT_KEY\"");
    let redis = settings.resp.and_then(|port| redis_cli(port, &url, name));
    let commands = [("curl", curl)].into_iter().chain(redis.map(|line| ("redis-cli", line)));
    let snippet = |is_command| move |(title, code)| Snippet { title, code, is_command };
    commands.map(snippet(true)).chain(clients(&url, name).map(snippet(false))).collect()
}

/// The address that the browser has used. `None` if it has a character that a shell or a compiler could interpret.
fn called_url(request: &HeaderMap) -> Option<String> {
    let host = request.get(header::HOST)?.to_str().ok()?;
    let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
    let is_secure = request.get("x-forwarded-proto").is_some_and(|scheme| scheme == "https");
    (is_plain && (1..=260).contains(&host.len())).then(|| format!("http{}://{host}", if is_secure { "s" } else { "" }))
}

fn redis_cli(RespPort { address, has_tls }: RespPort, url: &str, name: &NamespaceName) -> Option<String> {
    let host = if address.ip().is_unspecified() {
        Url::parse(url).ok()?.host_str()?.trim_matches(['[', ']']).to_owned()
    } else {
        address.ip().to_string()
    };
    let (port, tls) = (address.port(), if has_tls { " --tls" } else { "" });
    Some(format!("REDISCLI_AUTH=\"$STINT_KEY\" redis-cli -h {host} -p {port}{tls} INCR {name}"))
}

fn clients(url: &str, name: &NamespaceName) -> [(&'static str, String); 5] {
    [
        (
            "Python",
            format!(
                "import os\nfrom stint_ids import Ids\n\n\
                 ids = Ids([\"{url}\"], os.environ[\"STINT_KEY\"], \"{name}\")\nprint(ids.next())"
            ),
        ),
        (
            "Java",
            format!(
                "var ids = new stint.Ids(java.util.List.of(\"{url}\"), System.getenv(\"STINT_KEY\"), \"{name}\");\n\
                 long id = ids.next();"
            ),
        ),
        (
            "Go",
            format!(
                "servers := []string{{\"{url}\"}}\n\
                 config := stint.Config{{Servers: servers, Key: os.Getenv(\"STINT_KEY\"), Namespace: \"{name}\"}}\n\
                 ids := stint.New(config)\nid, err := ids.Next(ctx)"
            ),
        ),
        (
            "JavaScript",
            format!(
                "import {{ Ids }} from 'stint-ids';\n\n\
                 const ids = new Ids(['{url}'], process.env.STINT_KEY, '{name}', {{ bigint: true }});\n\
                 const id = await ids.next();"
            ),
        ),
        (
            "Rust",
            format!(
                "let ids = stint_ids::Ids::new([\"{url}\"], std::env::var(\"STINT_KEY\")?, \"{name}\")?;\n\
                 let id = ids.next()?;"
            ),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plain_host_gets_into_a_command() {
        let url = |host: &str| called_url(&HeaderMap::from_iter([(header::HOST, host.parse().unwrap())]));
        assert_eq!(url("[::1]:8080").as_deref(), Some("http://[::1]:8080"));
        for host in ["", "a'b", "a\"b", "$(id)", "a b", "a;b"] {
            assert_eq!(url(host), None, "{host}");
        }
    }

    #[test]
    fn a_redis_port_on_all_addresses_has_the_host_of_the_page() {
        let port = RespPort { address: "[::]:6380".parse().unwrap(), has_tls: true };
        let line = redis_cli(port, "http://[fd00::1]:8080", &"orders".parse().unwrap()).unwrap();
        assert!(line.ends_with("redis-cli -h fd00::1 -p 6380 --tls INCR orders"), "{line}");
    }
}
