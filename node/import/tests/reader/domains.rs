//! The host of a name chooses its domain.

use serde_json::{Value, json};
use stint_import::{Domains, Field, Options, Reader};

use super::{assert_has, look, options, read, read_with};

pub(super) fn with_domains(default: Option<&str>) -> Options {
    let domains = Domains {
        first: Some("sho.rt".into()),
        public_url: Some("https://sho.rt".into()),
        open: ["go.test".into(), "www.go.test".into(), "xn--bcher-kva.test".into()].into(),
        closed: ["theirs.test".into()].into(),
        other_hosts: [("www.go.test".into(), "go.test".into())].into(),
        default: default.map(Into::into),
        ..Domains::default()
    };
    Options { domains, finds_duplicates: true, keep_codes: true, ..options() }
}

/// The domain of each row, or its refusal.
fn domains(file: &str, options: &Options) -> Value {
    let domain = |link: Value| if link.is_string() { json!("refused") } else { link["domain"].clone() };
    read_with(file, options).unwrap().into_iter().map(domain).collect()
}

#[test]
fn a_registered_host_keeps_its_names_and_others_go_to_the_chosen_domain() {
    let hosts = ["https://GO.test:8443/", "bücher.test/", "sho.rt/", "old.test/", "", "theirs.test/"];
    let rows = hosts.iter().enumerate().map(|(at, host)| format!("{host}sale,https://example.net/{at}\n"));
    let file = format!("short_url,url\n{}", rows.collect::<Vec<_>>().concat());
    let (go, books) = ("go.test", "xn--bcher-kva.test");
    assert_eq!(domains(&file, &with_domains(None)), json!([go, books, null, null, null, "refused"]));
    assert_eq!(domains(&file, &with_domains(Some(go))), json!([go, books, null, go, go, "refused"]));
    assert_eq!(domains(&file, &options()), json!([null, null, null, null, null, null]), "as for an earlier server");
    assert_eq!(domains("https://example.net/\n", &with_domains(Some(go))), json!([go]));

    let summary = look(&file, &with_domains(None)).unwrap().summary;
    let refused: Vec<u64> = summary.first_refusals.iter().map(|(line, _)| *line).collect();
    assert_eq!(refused, [5, 6, 7], "a name is a duplicate only on the same domain");
    let summary =
        look("short_url,url\ngo.test/a,http://a/\nold.test/b,http://b/\n", &with_domains(None)).unwrap().summary;
    assert_has(summary.routes().join("\n"), &["1 link of go.test stays", "1 link of old.test goes to sho.rt"]);
}

#[test]
fn the_field_domain_of_other_products_chooses_it_too() {
    let url = "https://example.net/";
    for (file, expected) in [
        (
            json!([{ "shortCode": "a", "shortUrl": "https://go.test/a", "longUrl": url, "domain": "go.test" }]),
            json!("go.test"),
        ),
        (
            json!([{ "shortCode": "a", "shortUrl": "https://go.test/a", "longUrl": url, "domain": null }]),
            json!("go.test"),
        ),
        (json!([{ "address": "a", "target": url, "domain": "go.test" }]), json!("go.test")),
        (json!([{ "key": "a", "url": url, "domain": "dub.sh" }]), json!(null)),
        (json!([{ "short_url": "bit.ly/a", "long_url": url, "domain": "go.test" }]), json!("go.test")),
        (
            json!([{ "short_url": "go.test/a", "slug": "a", "long_url": url, "domain": "example.net" }]),
            json!("go.test"),
        ),
    ] {
        let links = read_with(file.to_string(), &with_domains(None)).unwrap();
        assert_eq!((&links[0]["alias"], &links[0]["domain"]), (&json!("a"), &expected), "{file}");
        assert_eq!(links[0]["restore"], json!({}), "{file}");
    }
}

#[test]
fn names_on_several_domains_get_a_link_on_each() {
    let file = "Link,Custom Link,Destination URL,Engagements,Max visits\n\
                bit.ly/4kQz9Tb,go.test/fair,https://example.net/a,7,\n\
                bit.ly/4kQz8Sa,go.test/once,https://example.net/b,0,1\n";
    let mut rows = Reader::open(file.as_bytes(), &with_domains(None)).unwrap().map(Result::unwrap);
    let row = rows.next().unwrap();
    let url = "https://example.net/a";
    assert_eq!(
        json!(row.link.unwrap()),
        json!({ "url": url, "alias": "fair", "domain": "go.test", "restore": { "clicks": 7 } })
    );
    assert_eq!(json!(row.siblings), json!([{ "url": url, "alias": "4kQz9Tb", "restore": {} }]));
    assert_has(rows.next().unwrap().link.unwrap_err(), &["can't share a visit limit"]);
    let together = &read_with(file, &with_domains(Some("go.test"))).unwrap()[0];
    assert_eq!(together["restore"], json!({ "clicks": 7, "former_codes": ["4kQz9Tb"] }));
    assert_eq!(read(file)[0]["restore"]["drawn_code"], "4kQz9Tb");
}

#[test]
fn an_export_of_stint_does_not_begin_unless_its_domains_are_registered() {
    let link = |host: &str| json!({ "code": "a", "short_url": format!("https://{host}/a"), "domain": host, "url": "http://a/", "owner_id": 1 });
    let ndjson = format!("{}\n{}\n", link("go.test"), link("new.test"));
    let csv = "short_url,url,has_options,domain\ngo.test/a,http://a/,,go.test\nnew.test/a,http://a/,,new.test\n";
    for file in [&ndjson, csv] {
        assert_has(read_with(file, &with_domains(Some("go.test"))).unwrap_err(), &["stint domains add new.test"]);
        let dropped = Options { columns: vec![("domain".into(), Field::Ignore)], ..with_domains(None) };
        assert_eq!(domains(file, &dropped), json!(["go.test", null]));
    }
}

#[test]
fn only_the_server_decides_which_names_a_further_domain_reserves() {
    let file = "short_url,url\ngo.test/docs,http://a/\nsho.rt/docs,http://a/\ngo.test/R&D,http://a/\n";
    let summary = look(file, &with_domains(None)).unwrap().summary;
    assert_eq!(summary.first_refusals.iter().map(|(line, _)| *line).collect::<Vec<_>>(), [3, 4]);
}
