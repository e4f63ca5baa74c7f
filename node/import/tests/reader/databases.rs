//! Dumps of databases, in which a link's domain, visits and secret are in other tables and columns.

use serde_json::json;
use stint_import::{Field, Options};

use super::domains::with_domains;
use super::{assert_has, options, read, read_with, report, stop};

const URL: &str = "https://example.net/";

#[test]
fn a_secret_link_of_polr_works_only_with_its_key() {
    let file = format!(
        "INSERT INTO links (id,short_url,long_url,secret_key,is_disabled,is_custom,long_url_hash) VALUES \
         (1,'k','{URL}','3fa9',0,1,'81'),(2,'null','{URL}','',1,1,'82');"
    );
    let links = read(&file);
    assert_eq!(links[0], json!({ "url": URL, "alias": "k/3fa9", "restore": {} }));
    assert_eq!((&links[1]["alias"], &links[1]["disabled"]["status"]), (&json!("null"), &json!(410)));
    assert_has(report(&file), &["source: Polr", "only with its key, as in `name/key`: link 1"]);
}

#[test]
fn the_number_of_a_domain_is_looked_up_or_stops_the_import() {
    let links = format!("INSERT INTO links (address,target,domain_id) VALUES ('a','{URL}',NULL),('b','{URL}',4);\n");
    let domains = "INSERT INTO domains (id,address) VALUES (3,'old.test'),(4,'go.test');\n";
    let table = |name: &str, rows| format!(r#"{{"type":"table","name":"{name}","database":"k","data":{rows}}}"#);
    let rows = json!([{ "address": "a", "target": URL, "domain_id": null }, { "address": "b", "target": URL, "domain_id": "4" }]);
    let tables =
        format!("[{},{}]", table("links", rows), table("domains", json!([{ "id": "4", "address": "go.test" }])));
    let with_hosts = format!("address,target,domain_id\na,{URL},\nb,{URL},go.test\n");
    for file in [format!("{domains}{links}"), format!("{links}{domains}"), tables, with_hosts] {
        let read = read_with(&file, &with_domains(None)).unwrap();
        assert_eq!([&read[0]["domain"], &read[1]["domain"]], [&json!(null), &json!("go.test")], "{file}");
    }
    assert_has(stop(&links), &["link 2: column \"domain_id\"", "table `domains`", "--column 'domain_id=ignore'"]);
    let dropped = Options { columns: vec![("domain_id".into(), Field::Ignore)], ..options() };
    assert_eq!(read_with(&links, &dropped).unwrap()[1]["alias"], "b");
}

#[test]
fn a_link_of_shlink_does_not_get_back_the_visits_that_it_has_used() {
    let links = format!(
        "INSERT INTO short_urls (id,original_url,short_code,date_created,max_visits,forward_query) VALUES \
         (7,'{URL}','a',NULL,2,0),(8,'{URL}','b',NULL,2,1),(9,'{URL}','c',NULL,NULL,1);\n"
    );
    for visits in [
        "INSERT INTO visits (id,short_url_id,redirect_url) VALUES (1,7,''),(2,NULL,''),(3,7,'');",
        "INSERT INTO short_url_visits_counts (short_url_id,slot_id,count) VALUES (7,1,1),(7,2,1);",
    ] {
        let read = read(format!("{links}{visits}"));
        assert_eq!(
            read[0],
            json!({ "url": URL, "alias": "a", "max_visits": 2, "restore": { "visits": 2, "clicks": 2 } })
        );
        assert_eq!((&read[1]["restore"], &read[1]["forward_query"]), (&json!({ "visits": 0 }), &json!(true)));
    }
    let read = read(links);
    assert_has(&read[0], &["would get back the visits", "table `visits`"]);
    assert_eq!(read[2]["alias"], "c");
}

#[test]
fn a_link_of_shlink_keeps_its_redirect_rules_or_is_refused() {
    let read = read(format!(
        "INSERT INTO short_urls (id,original_url,short_code,date_created,max_visits,forward_query) VALUES \
         (7,'{URL}','a',NULL,NULL,0),(8,'{URL}','b',NULL,NULL,0);\n\
         INSERT INTO short_url_redirect_rules (id,priority,long_url,short_url_id) VALUES \
         (1,2,'{URL}de',7),(2,1,'{URL}app',7),(3,1,'{URL}office',8);\n\
         INSERT INTO redirect_conditions (id,type,match_key,match_value) VALUES \
         (4,'language',NULL,'de_AT'),(5,'device',NULL,'android'),(6,'ip-address',NULL,'192.0.2.1');\n\
         INSERT INTO redirect_conditions_in_short_url_redirect_rules (redirect_condition_id,short_url_redirect_rule_id) \
         VALUES (4,1),(5,2),(6,3);\n"
    ));
    let rules = json!([{ "url": format!("{URL}app"), "devices": ["android"] }, { "url": format!("{URL}de"), "languages": ["de-AT"] }]);
    assert_eq!(read[0]["rules"], rules);
    assert_has(&read[1], &["a redirect rule has the condition", "ip-address"]);
}

#[test]
fn of_phpmyadmins_json_only_the_table_of_links_is_imported() {
    let start = r#"[{"type":"header","version":"5.1.0"}, {"type":"database","name":"y"},
        {"type":"table","name":"y_log","database":"y","data":[{"click_id":"1","shorturl":"a"}]}"#;
    let links = json!([{ "keyword": "a", "url": URL, "clicks": "3" }]);
    let file = format!(r#"{start}, {{"type":"table","name":"y_url","database":"y","data":{links}}}]"#);
    assert_eq!(read(&file), [json!({ "url": URL, "alias": "a", "restore": { "clicks": 3 } })]);
    assert_has(report(&file), &["tables not imported: y_log"]);
    assert_has(stop(format!("{start}]")), &["no table has both targets and names"]);
}

#[test]
fn dumps_of_postgres_and_sqlite_keep_their_backslashes_and_line_breaks() {
    let expected = [json!({ "url": r"https://example.net/?re=\d", "alias": "a", "notes": "one\ntwo", "restore": {} })];
    let postgres = "--\n-- PostgreSQL database dump\n--\n\\restrict x\nCREATE FUNCTION f() AS $_$ it's; $_$;\n\
        COPY public.log (id, text) FROM stdin;\n1\tit's\n\\.\n";
    let (table, url) = ("links (slug, url, notes, expires)", r"'https://example.net/?re=\d'");
    let copy = format!("{postgres}COPY public.{table} FROM stdin;\na\t{URL}?re=\\\\d\tone\\ntwo\t\\N\n\\.\n");
    let sqlite = |notes: &str| format!("PRAGMA foreign_keys=OFF;\nINSERT INTO {table} VALUES('a',{url},{notes},NULL);");
    for file in [
        copy.clone(),
        copy.replace('\n', "\r\n"),
        format!("{postgres}INSERT INTO public.{table} VALUES ('a'::text, {url}, E'one\\ntwo', NULL);"),
        sqlite(r"replace('one\ntwo','\n',char(10))"),
        sqlite(r"unistr('one\u000atwo')"),
    ] {
        assert_eq!(read(&file), expected, "{file}");
    }
    assert_has(stop(copy.strip_suffix("\\.\n").unwrap()), &["cut short"]);
    assert_has(stop("PGDMP\x01"), &["pg_restore"]);
}
