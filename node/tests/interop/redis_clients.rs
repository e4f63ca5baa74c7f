//! Real client libraries, with their default settings.

use std::collections::HashSet;

use serde_json::{Value, json};
use tokio::process::Command;

use crate::python::python_environment;
use crate::support::resp::{create, start};
use crate::support::{Cluster, DEADLINE, RespClient, draw, free_address};

const DJANGO: &str = r#"
import sys, django.conf, redis
backends = {"own": "django.core.cache.backends.redis.RedisCache", "other": "django_redis.cache.RedisCache"}
django.conf.settings.configure(CACHES={name: {"BACKEND": it, "LOCATION": sys.argv[1]} for name, it in backends.items()})
from django.core.cache import caches

def error(call, *arguments):
    try:
        return call(*arguments)
    except Exception as failure:
        return f"{type(failure).__name__}: {failure}"

for cache in caches.all():
    print(cache.add("orders", 0), cache.add("orders", 0, timeout=None), cache.incr("orders"), cache.incr("orders", 10))
    assert cache.has_key("orders") and error(cache.incr, "invoices").startswith("ValueError")
    assert "there is no namespace `invoices`" in error(cache.add, "invoices", 0)
    assert "this could repeat IDs" in error(cache.set, "orders", 0)
print(caches["other"].incr("orders", ignore_key_check=True))
for protocol in (2, 3):
    ids = redis.from_url(sys.argv[1], protocol=protocol)
    print(ids.pipeline().setnx("orders", 0).set("orders", 0, nx=True).incr("orders").incr("orders").execute())
"#;

/// A script for node-redis. This version doesn't send its name, so Stint can't know that it rounds large IDs.
const NODE_REDIS: &str = r"
const client = require('redis').createClient({ url: process.argv[1] });
const many = (ask) => Promise.all(Array.from({ length: 200 }, async () => String(await ask())));
(async () => {
  await client.connect();
  console.log(JSON.stringify({
    transaction: await client.multi().incr('orders').incrBy('orders', 10).exec(),
    text: await many(() => client.sendCommand(['NEXTID', 'large'])),
    rounded: await many(() => client.incr('large')),
    int53: await many(() => client.incr('small')),
  }));
  await client.quit();
})();
";

const RUBY: &str = r#"
require "redis"
ids = Redis.new(url: ARGV[0], id: "shop")
p [ids.setnx("orders", 0), ids.incr("orders"), ids.multi { |it| it.incr("orders"); it.incrby("orders", 10) }]
"#;

const PHP: &str = r#"
$url = parse_url($argv[1]);
$ids = new Redis();
$ids->pconnect($url["host"], $url["port"]);
$ids->auth($url["pass"]);
$alone = [$ids->setnx("orders", 0), $ids->incr("orders")];
echo json_encode([...$alone, $ids->multi()->incr("orders")->incrBy("orders", 10)->exec()]);
"#;

#[tokio::test]
async fn both_caches_of_django_and_a_recent_redis_py_increment() {
    // Debian's Django is too old to have a cache for Redis.
    let venv = python_environment("resp-python", &[&["django==5.2.20", "django-redis==7.0.0", "redis==8.2.1"]]).await;
    let (node, address) = start(&[]).await;
    let url = format!("redis://:{}@{address}/0", node.key);
    assert_eq!(
        output_of(&format!("{venv}/bin/python"), &["-c", DJANGO, &url]).await,
        "False False 1 11\nFalse False 12 22\n23\n[False, None, 24, 25]\n[False, None, 26, 27]\n"
    );
}

const HIREDIS: &str = r#"
import sys, redis
assert redis.utils.HIREDIS_AVAILABLE
try:
    print(redis.from_url(sys.argv[1], socket_timeout=30).pipeline().incr("orders").incr("invoices").execute())
except redis.ResponseError as error:
    print("raised:", error)
"#;

#[tokio::test]
async fn with_hiredis_redis_py_raises_the_error_of_a_transaction_instead_of_returning_it() {
    let venv = python_environment("resp-hiredis", &[&["redis==8.2.1", "hiredis"]]).await;
    let (mut cluster, address) = (Cluster::of(1).start_all().await, free_address());
    let node = cluster.serve(1, &[("STINT_RESP__LISTEN", &address)]).await;
    for namespace in [json!({ "name": "orders" }), json!({ "name": "invoices", "ordered": true })] {
        assert_eq!(node.client().post("/api/v1/namespaces", &namespace).await.status, 201);
    }
    draw(&node.client(), 1).await;
    cluster.take(1).kill().await;
    let url = format!("redis://:{}@{address}", node.key);
    let said = output_of(&format!("{venv}/bin/python"), &["-c", HIREDIS, &url]).await;
    assert!(said.starts_with("raised:") && said.contains("unavailable"), "{said}");
}

#[tokio::test]
async fn node_redis_repeats_large_ids_with_incr_but_not_with_nextid_or_int53() {
    const LARGE: u64 = 5_000_000_000_000_000_000;
    const SMALL: u64 = (1 << 53) - 1000;
    let (node, address) = start(&[]).await;
    create(&node, json!({ "name": "large", "start": LARGE })).await;
    create(&node, json!({ "name": "small", "start": SMALL, "int53": true })).await;
    let url = format!("redis://:{}@{address}", node.key);
    // Set `NODE_PATH`, because only Debian's own build of Node.js searches `/usr/share/nodejs`.
    let output = output_of("env", &["NODE_PATH=/usr/share/nodejs", "node", "-e", NODE_REDIS, &url]).await;
    let ids: Value = serde_json::from_str(&output).unwrap();
    let from = |start: u64| (start..start + 200).map(|id| id.to_string()).collect::<Value>();
    assert_eq!(ids["transaction"], json!([1, 11]));
    assert_eq!(ids["text"], from(LARGE));
    assert_eq!(ids["int53"], from(SMALL));
    let distinct: HashSet<_> = ids["rounded"].as_array().unwrap().iter().map(Value::as_str).collect();
    assert_eq!(distinct.len(), 1, "the warning in the docs is still true");
}

#[tokio::test]
async fn redis_rb_and_phpredis_increment() {
    let (node, address) = start(&[]).await;
    let url = format!("redis://:{}@{address}/0", node.key);
    assert_eq!(output_of("/usr/bin/ruby", &["-e", RUBY, &url]).await, "[false, 1, [2, 12]]\n");
    assert_eq!(output_of("/usr/bin/php", &["-r", PHP, &url]).await, "[false,13,[14,24]]");
}

const PYTHON: &str = r#"
import sys, redis
ids = redis.from_url(sys.argv[1], client_name="shop")
assert ids.ping() and ids.info()["loading"] == 0
assert (ids.incr("orders"), ids.incrby("orders", 10)) == (1, 11)
pipeline = ids.pipeline(transaction=False)
for _ in range(2000):
    pipeline.incr("orders")
assert pipeline.execute() == list(range(12, 2012))
assert ids.pipeline().incr("orders").incrby("orders", 2).execute() == [2012, 2014]
try:
    ids.set("orders", 0)
except redis.ResponseError as error:
    print(error)
"#;

async fn output_of(program: &str, arguments: &[&str]) -> String {
    let output = tokio::time::timeout(DEADLINE, Command::new(program).args(arguments).kill_on_drop(true).output());
    let output = output.await.expect("it ends").expect("it is installed: `make test-interop`");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test]
async fn redis_py_redis_benchmark_and_redis_cli_work_unchanged() {
    let (node, address) = start(&[]).await;
    let url = format!("redis://default:{}@{address}/0", node.key);
    assert!(output_of("/usr/bin/python3", &["-c", PYTHON, &url]).await.contains("this could repeat IDs"));
    assert_eq!(output_of("redis-cli", &["-3", "-u", &url, "incr", "orders"]).await, "2015\n");
    output_of("redis-benchmark", &["-u", &url, "-n", "1600", "-c", "4", "-P", "16", "INCR", "orders"]).await;
    let issued = node.admin().sample::<u64>("stint_ids_issued_by_key_total{namespace=\"orders\",key=\"admin\"}").await;
    assert_eq!(issued, Some(2015 + 1600));
    let _idle = RespClient::signed_in(&address, &node.key).await.unwrap();
    assert!(node.node.stop().await, "an idle connection doesn't delay the stop");
}

#[tokio::test]
async fn with_a_certificate_only_clients_with_tls_are_served() {
    let (dir, made) =
        (tempfile::tempdir().unwrap(), rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let [cert, key] = ["cert.pem", "key.pem"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let (node, address) = start(&[("resp.cert", &cert), ("resp.key", &key)]).await;
    assert!(RespClient::signed_in(&address, &node.key).await.is_none());
    let url = format!("rediss://:{}@{address}?ssl_ca_certs={cert}", node.key);
    output_of("/usr/bin/python3", &["-c", PYTHON, &url]).await;
}
