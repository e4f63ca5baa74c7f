//! Tests of the links that rows are converted to, and of the results that a server returns for them.

use bytes::Bytes;
use hyper::StatusCode;
use serde_json::{Map, Value};
use stint_import::{Field, Format, Options, Reader};

use super::*;

const PROBLEM: &str = r#"{"type":"/docs/problems/x","title":"t","status":STATUS,"detail":"no host","request_id":"1"}"#;

fn reader(format: Format, text: &[u8], keep_codes: bool) -> Reader {
    let options = Options { format, keep_codes, may_restore: true, ..Options::default() };
    Reader::open(std::io::Cursor::new(text.to_vec()), &options).unwrap()
}

fn row(format: Format, text: &[u8], keep_codes: bool) -> Row {
    reader(format, text, keep_codes).next().unwrap().unwrap()
}

fn json(text: &str, keep_codes: bool) -> String {
    row(Format::Ndjson, text.replace('\n', "").as_bytes(), keep_codes).link.unwrap().unwrap().to_string()
}

fn refused(format: Format, text: &[u8]) -> (u16, String) {
    let refusal = row(format, text, false).link.unwrap_err();
    (refusal.status, refusal.to_string())
}

/// What the results file says about a row after this response.
fn judged(status: u16, body: &str) -> Result<Vec<String>, ClientError> {
    let (url, body) = ("http://a/api/v1/links/bulk".to_owned(), Bytes::copy_from_slice(body.as_bytes()));
    let status = StatusCode::from_u16(status).unwrap();
    let results =
        read_results(http::Answer { url, status, location: None, retry_after: None, body, anonymous: false })?;
    let row = row(Format::Text, b"\n\nhttp://x/", false);
    Ok(results.into_iter().map(|result| row.entry(&row.outcome(result)).to_string()).collect())
}

fn failed(status: u16) -> String {
    format!(r#"{{"index":0,"status":{status},"problem":{}}}"#, PROBLEM.replace("STATUS", &status.to_string()))
}

/// The fields of a schema of the API, sorted.
fn fields_of(schema: &str) -> Vec<String> {
    let document: Value = serde_json::from_str(&stint_api::http::document()).unwrap();
    sorted(document["components"]["schemas"][schema]["properties"].as_object().unwrap().keys())
}

fn sorted(names: impl IntoIterator<Item = impl ToString>) -> Vec<String> {
    let mut names: Vec<String> = names.into_iter().map(|name| name.to_string()).collect();
    names.sort_unstable();
    names
}

#[test]
fn an_import_of_an_export_sends_exactly_the_fields_that_a_link_can_be_created_with() {
    let exported: Map<_, _> = fields_of("LinkResponse").into_iter().map(|field| (field, true.into())).collect();
    let sent: Map<_, _> = serde_json::from_str(&json(&Value::from(exported).to_string(), true)).unwrap();
    let not_exported = ["alias_length", "mode", "other_names", "password", "reuse"];
    assert_eq!(sorted(sent.keys().map(String::as_str).chain(not_exported)), fields_of("CreateLinkRequest"));
    // The team is only sent with `--keep-teams`.
    assert_eq!(
        sorted(sent["restore"].as_object().unwrap().keys()),
        sorted(fields_of("RestoreRequest").iter().filter(|field| *field != "team"))
    );
}

#[test]
fn a_table_can_have_a_column_for_every_field_except_these() {
    let columns = reader(
        Format::Csv,
        fields_of("CreateLinkRequest").join(",").replace("social", "social_title").as_bytes(),
        false,
    )
    .layout()
    .columns;
    let ignored: Vec<_> = columns.iter().filter(|column| column.field == Field::Ignore).map(|it| &it.name).collect();
    assert_eq!(ignored, ["mode", "restore", "reuse"], "add a new field to import/src/plan/columns.rs");
}

#[test]
fn a_text_line_is_sent_byte_for_byte() {
    let link = row(Format::Text, " http://a/\"ü\t ".as_bytes(), false).link.unwrap().unwrap();
    assert_eq!(link.to_string(), r#"{"url":" http://a/\"ü\t "}"#);
}

#[test]
fn fields_go_to_the_server_as_they_are_even_unknown_ones() {
    let text =
        r#"{"url":"http://a/","alias":"b","expires_at":"2030-01-01T00:00:00Z","max_visits":3,"tags":[],"tilte":"c"}"#;
    assert_eq!(json(text, true), text);
}

#[test]
fn an_exported_link_keeps_its_visits_and_dates_with_its_code() {
    let text = r#"{"code":"4nBv2Kq","short_url":"http://s/4nBv2Kq","url":"http://a/","created_at":"2026-01-01T00:00:00Z",
        "expires_at":null,"max_visits":9,"visits":7,"title":"t","tags":["x"],"owner_id":2,"version":1}"#;
    let new = r#"{"url":"http://a/","max_visits":9,"title":"t","tags":["x"],"restore":{"visits":7}}"#;
    assert_eq!(json(text, false), new);
    let restored =
        new.replace(r#"{"visits":7}}"#, r#"{"created_at":"2026-01-01T00:00:00Z","visits":7},"alias":"4nBv2Kq"}"#);
    assert_eq!(json(text, true), restored);
    assert_eq!(json(r#"{"url":"u","alias":"a","code":"b"}"#, true), r#"{"url":"u","alias":"a","restore":{}}"#);
    assert_eq!(json(r#"{"url":"u","code":"b","visits":1}"#, false), r#"{"url":"u"}"#);
    let expired = r#"{"url":"u","expires_at":"2020-01-01T00:00:00Z"}"#;
    assert_eq!(json(expired, false), expired, "a new link can't have expired");
    let exported = expired.replace('}', r#","code":"b"}"#);
    assert_eq!(json(&exported, false), expired.replace('}', r#","restore":{}}"#));
}

#[test]
fn the_restore_field_of_a_line_is_never_replaced() {
    let own = r#"{"url":"u","max_visits":9,"restore":{"password_hash":"h"}}"#;
    assert_eq!(json(own, true), own);
    let (status, detail) = refused(Format::Ndjson, own.replace("9,", r#"9,"visits":7,"#).as_bytes());
    assert!(status == 422 && detail.contains("`restore`"), "{status} {detail}");
}

#[test]
fn a_deleted_link_is_restored_with_its_code_or_not_at_all() {
    let text = r#"{"code":"a","url":"","tags":[],"version":2,"deleted":true}"#;
    assert_eq!(json(text, true), r#"{"url":"","tags":[],"restore":{"deleted":true},"alias":"a"}"#);
    assert_eq!(row(Format::Ndjson, text.as_bytes(), false).link, Ok(None));
}

#[test]
fn a_line_that_is_not_an_object_is_refused_like_by_the_server() {
    assert_eq!(refused(Format::Ndjson, b"{\"url\":").0, 400);
    assert_eq!(refused(Format::Ndjson, b"[]"), (422, "invalid type: sequence, expected an object".into()));
    let (status, detail) = refused(Format::Ndjson, br#"{"url":"a","url":"b"}"#);
    assert!(status == 422 && detail.starts_with("field `url` is given twice"), "{detail}");
    assert_eq!(refused(Format::Text, "a".repeat((256 << 10) + 1).as_bytes()).0, 413);
    assert!(row(Format::Text, "a".repeat(256 << 10).as_bytes(), false).link.is_ok());
}

#[test]
fn the_results_file_has_the_outcome_of_each_line() {
    let link = r#"{"index":0,"status":201,"code":"c","short_url":"http://s/c"}"#;
    let made = r#"{"line":3,"status":201,"code":"c","short_url":"http://s/c","url":"http://x/"}"#;
    let refused = r#"{"line":3,"status":422,"type":"/docs/problems/x","detail":"no host","url":"http://x/"}"#;
    let body = format!("[{link},{},{}]", link.replace("201", "200"), failed(422));
    assert_eq!(judged(200, &body).unwrap(), [made, &made.replace("201", "200"), refused]);
}

#[test]
fn an_error_that_does_not_concern_the_line_stops_the_import() {
    for status in [301, 401, 403, 429, 500, 503] {
        assert!(judged(status, &PROBLEM.replace("STATUS", &status.to_string())).is_err(), "{status}");
    }
    for status in [408, 429, 500, 503] {
        let made = r#"{"index":1,"status":201,"code":"c","short_url":"http://s/c"}"#;
        let error = judged(200, &format!("[{},{made}]", failed(status))).unwrap_err();
        assert_eq!(error.status(), Some(status), "the whole request is repeated");
    }
    // These responses don't come from Stint.
    assert!(judged(404, "<html>").is_err() && judged(200, "<html>").is_err());
}

#[test]
fn rows_over_a_rate_limit_are_sent_again_without_those_before_them() {
    let made = r#"{"index":0,"status":201,"code":"c","short_url":"http://s/c"}"#;
    let (limited, refused) = (failed(429), failed(422));
    assert_eq!(judged(200, &format!("[{made},{refused},{limited},{limited}]")).unwrap().len(), 2);
    assert_eq!(judged(200, &format!("[{limited},{limited}]")).unwrap_err().status(), Some(429));
}

#[test]
fn a_response_without_a_code_is_reported_in_one_line() {
    let error = judged(200, r#"[{"status":200,"short_url":"http://s/c"}]"#).unwrap_err().to_string();
    assert!(error.starts_with("http://a/api/v1/links/bulk sent an invalid response ("), "{error}");
    assert!(error.ends_with("); is it a Stint server?"), "{error}");
    assert!(!judged(200, "[{\"code\":\"\n\"}]").unwrap_err().to_string().contains('\n'));
}
