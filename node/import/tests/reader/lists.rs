//! Lists of names and targets without a header row: `_redirects` files, maps in JSON, and lines with spaces.

use std::io::Cursor;

use serde_json::{Map, Value, json};
use stint_import::{Format, Options, Reader};

use super::{assert_has, options, read, read_with, report, stop};

fn link(name: &str) -> Value {
    json!({ "url": format!("https://example.net/{name}"), "alias": name, "restore": {} })
}

#[test]
fn a_redirects_file_keeps_what_a_link_can_do_and_refuses_the_rest() {
    let file = "# Ours\n/a https://example.net/a\n  # More\n/b/\thttps://example.net/b\t302!  # new\n\
                /c/* https://example.net/c/:splat 301\n/d/* https://example.net/d\n/e /a\n\
                /f https://example.net/f 200\n/g https://example.net/g 302 Role=admin\n\
                /h/:year https://example.net/:year\n/i /nowhere\n";
    let mut expected = ["a", "b", "c", "d", "a"].map(link);
    for link in &mut expected {
        link["forward_query"] = true.into();
    }
    expected[2]["forward_path"] = true.into();
    expected[4]["restore"] = json!({ "former_codes": ["e"] });
    let links = read(file);
    assert_eq!(links[..5], expected);
    for (link, cause) in links[5..].iter().zip(["`200` is no redirect", "conditions", "placeholder", "only a path"]) {
        assert_has(link, &[cause]);
    }
    assert_has(report(file), &["a _redirects file", "before `/*` redirects: line 6", "line 11: "]);
}

#[test]
fn a_map_in_json_gives_a_link_for_each_name() {
    for count in [1, 2, 16, 17, 40] {
        let names: Vec<_> =
            (0..count).map(|at| if at == 20 { "url".to_owned() } else { format!("n{at:02}") }).collect();
        let map = |value: fn(Value) -> Value| -> Map<_, _> {
            names.iter().map(|name| (format!("/{name}"), value(link(name)["url"].take()))).collect()
        };
        let (plain, nested) = (json!(map(|url| url)), json!(map(|url| json!({ "url": url }))));
        for file in [plain.to_string(), format!("{plain:#}"), nested.to_string(), json!({ "links": plain }).to_string()]
        {
            let mut links = read(&file);
            links.sort_by_key(|link| names.iter().position(|name| link["alias"] == **name));
            assert_eq!(links, names.iter().map(|name| link(name)).collect::<Vec<_>>(), "{file}");
            let rows = Reader::open(Cursor::new(file), &options()).unwrap();
            assert!(rows.map(|row| row.unwrap().end).is_sorted_by(|a, b| a < b), "an import can continue at each");
        }
    }
    let one = json!({ "url": "https://example.net/a", "alias": "a" });
    assert_eq!(read(format!("{one:#}")), [link("a")]);
    let unknown = json!({ "Ziel": "https://example.net/a" });
    assert_has(stop(format!("{unknown:#}\n{unknown:#}")), &["--column 'Ziel=url'"]);
}

#[test]
fn a_map_of_paths_needs_a_site() {
    let on_site = Options { site: "https://example.net".parse().ok(), ..options() };
    let values: [fn(&str) -> Value; 4] = [
        |name| json!(format!("/{name}")),
        |name| json!({ "to": format!("/{name}") }),
        |name| json!({ "url": format!("/{name}") }),
        |name| json!({ "to": format!("/{name}"), "kind": "page" }),
    ];
    for count in [1, 3, 40] {
        let names: Vec<_> = (0..count).map(|at| format!("n{at:02}")).collect();
        for value in values {
            let map: Value = names.iter().map(|name| (name, value(name))).collect();
            for file in [map.to_string(), format!("{map:#}")] {
                let expected: Vec<_> = names.iter().map(|name| link(name)).collect();
                assert_eq!(read_with(&file, &on_site).unwrap(), expected, "{file}");
                let refusals = read(&file);
                assert_eq!(refusals.len(), count, "{file}");
                assert_has(&refusals[0], &["--site"]);
            }
        }
    }
    assert_eq!(read(r#"{"a": {"to": "https://example.net/a"}}"#), [link("a")]);
    for one in [r#"{"alias": "a", "url": "/a"}"#, r#"{"from": "/a", "to": "/a"}"#] {
        assert_eq!(read_with(format!("[{one}]"), &on_site).unwrap(), [link("a")], "{one}");
        assert_eq!(read_with(one.replace(", ", ",\n"), &on_site).unwrap(), [link("a")], "{one}");
    }
}

#[test]
fn yaml_is_named() {
    for file in ["a: https://example.net/a\n", "links:\n  - name: a\n    url: \"https://example.net/a\"\n"] {
        assert_has(stop(file), &["is YAML", "JSON"]);
    }
}

#[test]
fn a_word_after_a_url_is_its_name_only_if_the_user_says_so() {
    let with = |format| Options { format, ..options() };
    let file = "https://example.net/plain\nhttps://example.net/a a\n";
    assert_has(stop(file), &["line 2", "a URL and its name", "--format text or --format csv"]);
    assert_eq!(
        read_with(file, &with(Format::Csv)).unwrap(),
        [json!({ "url": "https://example.net/plain" }), link("a")]
    );
    assert_eq!(read_with(file, &with(Format::Text)).unwrap()[1]["url"], "https://example.net/a a");
    assert_eq!(read("a   https://example.net/a\nb https://example.net/b\n"), [link("a"), link("b")]);
    for url in ["https://example.net/annual report.pdf", "https://example.net/?q=red hats"] {
        assert_eq!(read(url), [json!({ "url": url })]);
    }
}

#[test]
fn a_preview_foresees_that_the_server_refuses_an_unknown_field() {
    let lines = [
        json!({ "url": "https://example.net/a", "title": "A" }),
        json!({ "url": "https://example.net/b", "titel": "B" }),
    ];
    let said = report(format!("{}\n{}\n", lines[0], lines[1]));
    assert_has(&said, &["line 2: unknown field `titel`"]);
    assert!(!said.contains("line 1"), "{said}");
}

#[test]
fn a_name_and_its_longer_paths_are_one_link() {
    let file = "/a https://example.net/a # printed\n/a/* https://example.net/a/:splat\n/b https://example.net/b\n\
        /b/* https://example.net/other/:splat\n/c/* /b/:splat\n";
    let links = read(file);
    assert_eq!((&links[0], &links[0]["forward_path"]), (&links[1], &json!(true)));
    assert_has(&links[3], &["`/b` and `/b/*`", "line 3"]);
    assert_eq!(
        json!([links[4]["alias"], links[4]["url"], links[4]["forward_path"]]),
        json!(["c", "https://example.net/b", true])
    );
}

#[test]
fn rules_that_are_no_links_name_the_setting_for_them() {
    let file = "/a /files/a.pdf\n/ https://example.net/\n/* https://example.net/\n";
    read(file).iter().zip(["--site", "home_url", "unknown_url"]).for_each(|(link, way)| assert_has(link, &[way]));
    let on_site = Options { site: "https://example.net/".parse().ok(), ..options() };
    assert_eq!(read_with(file, &on_site).unwrap()[0]["url"], "https://example.net/files/a.pdf");
}

#[test]
fn a_file_that_only_resembles_a_format_is_read_correctly_or_refused_by_name() {
    for (file, name) in [
        ("/a https://example.net/a;\n", "nginx"),
        ("map $uri $to {\n  /a \"https://example.net/a\"; # old\n}\n", "nginx"),
        ("Redirect 301 /a https://example.net/a\n", "Apache"),
    ] {
        assert_has(stop(file), &[name]);
    }
    let rule = json!({ "source": "/a", "destination": "https://example.net/a" });
    let conditional = json!({ "source": "/b", "destination": "https://example.net/b", "has": [{ "type": "cookie" }] });
    let links = read(json!({ "redirects": [rule, conditional] }).to_string());
    assert_eq!(links[0], link("a"));
    assert_has(&links[1], &["conditions"]);
    let groups = json!({ "x": { "a": "https://example.net/a" }, "y": { "b": "https://example.net/b" } });
    assert_has(&read(format!("{groups:#}"))[0], &["jq add"]);
}
