//! Rows that point at the short URLs of other rows.

use serde_json::{Value, json};
use stint_import::{Domains, Options};

use super::domains::with_domains;
use super::{assert_has, read_with};

const URL: &str = "https://example.net/end";

fn rows(rows: &str, options: &Options) -> Vec<Value> {
    read_with(format!("short_url,url,password,max_visits\n{}", rows.replace("END", URL)), options).unwrap()
}

fn further(name: &str) -> Value {
    json!({ "url": URL, "alias": "end", "restore": { "former_codes": [name] } })
}

#[test]
fn a_row_becomes_a_name_of_the_link_at_which_it_arrives() {
    let file = "a,https://sho.rt/b\nb,http://SHO.rt/end/\nold.test/end,END\nc,https://old.test/end\nd,/end\n\
                e,https://example.org/end\nf,https://sho.rt:8443/end\n";
    let links = rows(file, &with_domains(None));
    let end = json!({ "url": URL, "alias": "end", "restore": {} });
    assert_eq!(links[..5], [further("a"), further("b"), end, further("c"), further("d")]);
    assert_eq!([&links[5]["alias"], &links[6]["alias"]], ["e", "f"]);
}

#[test]
fn only_urls_below_the_public_url_are_short_urls() {
    let mut options = with_domains(None);
    options.domains = Domains { public_url: Some("https://sho.rt/s".into()), ..options.domains };
    let links = rows("end,END\na,https://sho.rt/s/end\nb,https://sho.rt/end\n", &options);
    assert_eq!((&links[1], &links[2]["url"]), (&further("a"), &json!("https://sho.rt/end")));
}

#[test]
fn a_row_that_cannot_be_a_name_gets_the_final_target_and_keeps_its_protection() {
    let file = "end,END\na,/end,sesame\nb,/end?x=1#top\ngo.test/c,https://sho.rt/end\n,/end\nd,/a\n";
    let links = rows(file, &with_domains(None));
    let locked = |restore| json!({ "url": URL, "alias": "a", "password": "sesame", "restore": restore });
    let expected = [
        locked(json!({})),
        json!({ "url": format!("{URL}?x=1#top"), "alias": "b", "restore": {} }),
        json!({ "url": URL, "alias": "c", "domain": "go.test", "restore": {} }),
        json!({ "url": URL }),
        locked(json!({ "former_codes": ["d"] })),
    ];
    assert_eq!(links[1..], expected);
    let own = json!({ "url": URL, "alias": "a", "restore": {} });
    assert_eq!(rows("end,END\na,/end\n", &Options { may_restore: false, ..with_domains(None) })[1], own);
    let many: Vec<_> = (0..10).map(|at| format!("n{at},/end\n")).collect();
    assert_eq!(rows(&format!("end,END\n{}a,/end\n", many.concat()), &with_domains(None))[10..], [further("n9"), own]);
}

#[test]
fn the_query_of_a_row_replaces_parameters_of_the_final_target() {
    let file = "end,END?utm_campaign=may&id=7#top\na,/end?utm_campaign=june\nb,/end,sesame\n";
    let links = rows(file, &with_domains(None));
    assert_eq!(links[1]["url"], format!("{URL}?id=7&utm_campaign=june#top"));
    assert_eq!(links[2]["url"], format!("{URL}?utm_campaign=may&id=7#top"));
}

#[test]
fn circles_and_ways_around_protection_are_refused() {
    let links =
        rows("a,/b\nb,/a\nc,/a\nd,https://sho.rt/d\nend,END,,1\ne,/end?x=1\nf,/end,sesame\n", &with_domains(None));
    links[..4].iter().for_each(|link| assert_has(link, &["column \"url\"", "circle"]));
    links[5..].iter().for_each(|link| assert_has(link, &["would lack that link's protection"]));
}

#[test]
fn a_row_with_clicks_or_labels_keeps_them() {
    let file = format!("alias,url,tags,clicks\nend,{URL},,3\na,/end,,70\nb,/end,print,\n");
    let links = read_with(file, &with_domains(None)).unwrap();
    assert_eq!(links[1], json!({ "url": URL, "alias": "a", "restore": { "clicks": 70 } }));
    assert_eq!(links[2], json!({ "url": URL, "alias": "b", "tags": ["print"], "restore": {} }));
}

#[test]
fn another_host_of_a_domain_has_the_same_names() {
    let link = &rows("go.test/end,END\ngo.test/a,https://www.go.test/end\n", &with_domains(None))[1];
    assert_eq!((&link["alias"], &link["restore"]), (&json!("end"), &json!({ "former_codes": ["a"] })));
}
