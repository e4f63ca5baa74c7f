//! An operator brings a domain from another shortener with commands.

use crate::support::short_domains::{GO, link, make_conflicts, visit};
use crate::support::{TestNode, run};

#[tokio::test]
async fn commands_show_the_conflicts_and_add_hosts_to_which_an_import_can_send_links() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    make_conflicts(&node.client()).await;
    let server = format!("http://{}", node.node.address);
    let expect = async |line: &str, code: i32, parts: &[&str]| {
        let output =
            run(&line.split(' ').collect::<Vec<_>>(), &[("STINT_SERVER", &server), ("STINT_KEY", &node.key)]).await;
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.code() == Some(code) && parts.iter().all(|it| printed.contains(it)), "{line}: {printed}");
    };
    let conflicts =
        ["https://sho.rt/promo would redirect to itself", "go.example/jobs would belong to https://sho.rt/jobs"];
    expect("domains check go.example jobs sale", 1, &conflicts).await;
    expect("domains check other.example sale", 0, &["2 of the first domain's links"]).await;
    expect("domains add go.example", 1, &[conflicts[0], "--inherits-names"]).await;
    expect("domains add go.example --inherits-names false", 0, &[]).await;
    expect("domains set go.example --name Go", 0, &["Go"]).await;
    expect("domains add-host typo.example --to go.example", 0, &["other host"]).await;
    expect("domains remove typo.example", 0, &["is removed"]).await;
    node.client().create(&link(Some(GO), Some("jobs"), "printed")).await;
    expect("domains add-host www.go.example --to go.example", 1, &["www.go.example/jobs would belong to"]).await;
    expect("domains add-host www.go.example --to go.example --inherits-names false", 0, &["www.go.example"]).await;
    let file = node.dir.path().join("links.csv");
    std::fs::write(&file, "short_url,url\nhttps://www.go.example/sale,https://example.com/imported\n").unwrap();
    expect(&format!("links import {}", file.display()), 0, &[]).await;
    assert_eq!(
        [visit(&node.client(), GO, "sale").await, visit(&node.client(), "sho.rt", "sale").await],
        ["imported", "404"]
    );
}
