//! A single preview reports all open questions about columns, and its suggested choices resolve them.

use serde_json::{Value, json};
use stint_import::{Options, column_flags};

use super::{assert_has, look, options, read_with, stop};

const URL: &str = "https://example.net/";

/// The suggested `--column` flags for a file, and its first link when it is read with these flags.
fn accepted(file: &str) -> (String, Value) {
    let file = file.replace('@', URL);
    let columns = look(&file, &options()).unwrap().suggested;
    (
        column_flags(&columns).replace("--column ", ""),
        read_with(&file, &Options { columns, ..options() }).unwrap().remove(0),
    )
}

#[test]
fn cells_can_speak_against_a_heading() {
    let (plain, named) = (json!({ "url": URL }), json!({ "url": URL, "alias": "a", "restore": {} }));
    for (file, flags, link) in [
        ("source,target,code\n/a,@,301\n/b,@,302\n", "'code=ignore'", &named),
        ("Address,URL\n4 Mill Lane,@\n", "'Address=ignore'", &plain),
        ("Source,Medium,Destination\nradio,audio,@\n", "'Source=ignore'", &plain),
        ("URL,Course,Start date\n@,Pottery,2040-01-02\n", "'Start date=ignore'", &plain),
        ("old.test/a,@,301,,\n", "'2=url' '1=short_url'", &named),
        ("Ziel;Ida's code\n@;a\n", r"'Ziel=url' 'Ida'\''s code=alias'", &named),
    ] {
        assert_eq!(accepted(file), (flags.to_owned(), link.clone()), "{file}");
    }
    let (flags, link) = accepted("url,state,access\n@,active,private\n@,disabled,public\n");
    assert_eq!((&*flags, &link["disabled"]["status"]), ("'state=status' 'access=status'", &json!(410)));
}

#[test]
fn all_doubts_come_at_once_and_the_plan_shows_no_secret() {
    let file = format!("url,Deadline,PIN,clicks,City\n{URL},03/04/2040,8642,1.000,Graz\n");
    assert_has(stop(&file), &["\"Deadline\"", "\"PIN\"", "--dates", "--decimal-mark"]);
    let preview = look(&file, &options()).unwrap();
    let plan = preview.layout.plan(&preview.suggested).join("\n");
    assert_has(&plan, &["Deadline  ->  expires_at?    03/04/2040", "password?      (hidden)", "ignore         Graz"]);
}

#[test]
fn in_an_update_the_first_row_gets_a_name() {
    let links =
        read_with(format!("alias,url,title\na,{URL},A\na,{URL}2,\na,{URL},\n"), &Options { update: true, ..options() })
            .unwrap();
    assert_eq!(links[0]["mode"]["update"], json!(["title", "url", "other_names"]));
    assert_has(&links[1], &["line 2 has the name `a` too"]);
    assert_eq!(links[2]["mode"]["update"], json!(["other_names"]));
}

#[test]
fn a_null_preview_is_removed_by_an_update_in_both_forms_of_json() {
    let link = json!({ "alias": "a", "url": URL, "social": null });
    for file in [format!("{link}\n"), format!("[{link}]")] {
        let links = read_with(&file, &Options { update: true, ..options() }).unwrap();
        let fields = json!(["social.title", "social.description", "social.image", "url", "other_names"]);
        assert_eq!((&links[0]["mode"]["update"], links[0].get("social")), (&fields, None), "{file}");
    }
    let with_title = json!([{ "url": URL, "social": null, "social_title": "Sale" }]).to_string();
    assert_eq!(read_with(&with_title, &options()).unwrap()[0]["social"], json!({ "title": "Sale" }));
}
