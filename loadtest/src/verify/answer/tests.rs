//! Correct answers, and each kind of wrong answer.

use bytes::Bytes;

use super::*;

fn reply(status: u16, location: Option<&str>, body: &str) -> Reply {
    let location = location.map(|location| Bytes::copy_from_slice(location.as_bytes()));
    Reply { status, location, body: Bytes::copy_from_slice(body.as_bytes()) }
}

fn create_reply(status: u16, url: &str) -> Reply {
    let body = serde_json::json!({ "code": "abc", "short_url": "http://s/abc", "url": url, "tags": [] });
    reply(status, Some("http://s/abc"), &body.to_string())
}

fn kind<T>(result: Result<T, Fault>) -> Option<Kind> {
    result.err().map(|fault| fault.kind)
}

#[test]
fn a_link_must_have_the_url_that_was_sent() {
    let link = Link { code: "abc".to_owned(), url: "http://x/1".to_owned() };
    assert_eq!(created("http://x/1", None, &create_reply(201, "http://x/1")), Ok((link.clone(), Outcome::New)));
    assert_eq!(created("http://x/1", None, &create_reply(200, "http://x/1")), Ok((link, Outcome::Reused)));
    assert_eq!(kind(created("http://x/1", None, &create_reply(201, "http://x/1/"))), Some(Kind::WrongUrl));
    assert_eq!(kind(created("http://x/ü", None, &create_reply(201, "http://x/ü"))), Some(Kind::WrongUrl));
    assert_eq!(kind(created("http://x/ü", None, &create_reply(201, "http://x/%C3%BC"))), None);
}

#[test]
fn an_answer_that_is_not_a_link_is_a_fault() {
    let wrong_place = Reply { location: None, ..create_reply(201, "http://x/1") };
    assert_eq!(kind(created("http://x/1", None, &wrong_place)), Some(Kind::Malformed));
    assert_eq!(kind(created("http://x/1", None, &reply(201, None, "<html>"))), Some(Kind::Malformed));
    let problem = r#"{"type":"/docs/problems/overloaded","detail":"come back"}"#;
    let fault = created("http://x/1", None, &reply(503, None, problem)).unwrap_err();
    assert_eq!(fault.to_string(), "status 503: expected 201 or 200 (overloaded: come back)");
    assert!(fault.may_have_succeeded());
}

#[test]
fn an_alias_must_be_new_and_as_requested() {
    assert_eq!(kind(created("http://x/1", Some("abc"), &create_reply(201, "http://x/1"))), None);
    assert_eq!(kind(created("http://x/1", Some("abd"), &create_reply(201, "http://x/1"))), Some(Kind::Alias));
    assert_eq!(kind(created("http://x/1", Some("abc"), &create_reply(200, "http://x/1"))), Some(Kind::Alias));
}

#[test]
fn a_redirect_must_contain_the_same_bytes() {
    let link = Link { code: "abc".to_owned(), url: "http://x/A%2f?q#f".to_owned() };
    assert_eq!(redirected(&link, 302, &reply(302, Some("http://x/A%2f?q#f"), "")), Ok(()));
    assert_eq!(kind(redirected(&link, 302, &reply(302, Some("http://x/A%2F?q#f"), ""))), Some(Kind::WrongUrl));
    assert_eq!(kind(redirected(&link, 302, &reply(302, None, ""))), Some(Kind::WrongUrl));
    assert_eq!(kind(redirected(&link, 302, &reply(301, Some("http://x/A%2f?q#f"), ""))), Some(Kind::Status(301)));
    assert_eq!(kind(redirected(&link, 302, &reply(404, None, ""))), Some(Kind::Status(404)));
}

#[test]
fn bulk_rows_must_come_back_in_order() {
    let lines = "{\"index\":0,\"status\":201,\"code\":\"a\"}\n{\"index\":1,\"status\":200,\"code\":\"b\"}\n";
    let rows = bulk(2, BulkForm::Ndjson, &reply(200, None, lines)).unwrap();
    assert_eq!(rows[0], Ok(Row { code: "a".to_owned(), outcome: Outcome::New }));
    assert_eq!(rows[1], Ok(Row { code: "b".to_owned(), outcome: Outcome::Reused }));
    let array = r#"[{"index":1,"status":201,"code":"a"}]"#;
    assert_eq!(kind(bulk(1, BulkForm::Json, &reply(200, None, array)).unwrap().remove(0)), Some(Kind::Malformed));
    assert_eq!(kind(bulk(3, BulkForm::Ndjson, &reply(200, None, lines))), Some(Kind::Malformed));
    let refused = r#"[{"index":0,"status":422,"problem":{"title":"no"}}]"#;
    assert_eq!(kind(bulk(1, BulkForm::Json, &reply(200, None, refused)).unwrap().remove(0)), Some(Kind::Status(422)));
}

const fn run(first: u64, count: u64) -> IdRun {
    IdRun { first, count }
}

#[test]
fn ids_are_counted_in_every_format() {
    let number = reply(200, None, r#"{"namespace":"n","ids":[1,2,3,7]}"#);
    assert_eq!(drawn(4, IdForm::Number, 1, &number), Ok(vec![run(1, 3), run(7, 1)]));
    assert_eq!(drawn(2, IdForm::Text, 1, &reply(200, None, r#"{"ids":["9","10"]}"#)), Ok(vec![run(9, 2)]));
    assert_eq!(drawn(2, IdForm::Base62, 1, &reply(200, None, r#"{"ids":["z","10"]}"#)), Ok(vec![run(61, 2)]));
    let ranges = reply(200, None, r#"{"ranges":[{"start":1,"end":3},{"start":8,"end":9}]}"#);
    assert_eq!(drawn(3, IdForm::Ranges, 1, &ranges), Ok(vec![run(1, 2), run(8, 1)]));
    assert_eq!(kind(drawn(4, IdForm::Ranges, 1, &ranges)), Some(Kind::Malformed));
    assert_eq!(kind(drawn(4, IdForm::Text, 1, &number)), Some(Kind::Malformed));
    assert_eq!((incremented(10, 11), kind(incremented(10, 8))), (Ok(run(2, 10)), Some(Kind::Malformed)));
}

#[test]
fn a_range_must_have_the_stride_as_its_step() {
    let range = |fields: &str| {
        let answer = reply(200, None, &format!(r#"{{"ranges":[{{"start":3,{fields}}}]}}"#));
        drawn(2, IdForm::Ranges, 10, &answer)
    };
    assert_eq!(range(r#""end":23,"step":10"#), Ok(vec![run(3, 2)]));
    for fields in [r#""end":5"#, r#""end":24,"step":10"#, r#""end":13,"step":5"#, r#""end":9,"step":0"#, r#""end":3"#] {
        assert_eq!(kind(range(fields)), Some(Kind::Malformed), "{fields}");
    }
    assert_eq!(
        drawn(3, IdForm::Number, 10, &reply(200, None, r#"{"ids":[3,13,14]}"#)),
        Ok(vec![run(3, 2), run(14, 1)])
    );
}
