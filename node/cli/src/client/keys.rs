//! `stint keys`: creates, lists, rotates and revokes API keys, and prints their tokens.

use serde::Deserialize;
use serde_json::{Value, json};

use super::http::{Answer, BRIEF, Call};
use super::record::{FieldText as _, Record};
use super::table::{Align, Table};
use super::{Connection, Console};
use crate::args::KeysCommand;

#[derive(Debug, Deserialize)]
struct KeyPage {
    keys: Vec<Record>,
    next_after: Option<i64>,
}

pub(super) async fn run(
    command: &KeysCommand,
    connection: &Connection,
    console: &mut Console<'_>,
) -> anyhow::Result<()> {
    let client = connection.client(BRIEF)?;
    match command {
        KeysCommand::Create(args) => {
            let request = json!({
                "name": args.name, "owner": args.owner, "scopes": args.scopes, "namespaces": args.namespaces,
                "expires_at": args.expires_at,
            });
            // Don't send an idempotency key. To repeat its response, the server would have to store the new API key as
            // plain text.
            let new: Record = client.json(&Call::post("/api/v1/keys", &request, None)).await?;
            if new.get("created_owner").is_some() {
                console.note(format_args!("created the team `{}`, which has no links yet; for an existing team, set --owner to its exact name", new.text("owner")));
            }
            // Print only the key to stdout, so that scripts can use it.
            console.note(format_args!(
                "created API key {} `{}` (owner `{}`, scopes {}); save it now, because it can't be shown again",
                new.text("id"),
                new.text("name"),
                new.text("owner"),
                new.text("scopes")
            ));
            console.print(new.text("key"))
        }
        KeysCommand::List(_) => {
            let mut keys = Vec::new();
            let mut after = Some(0);
            while let Some(last) = after {
                let page: KeyPage = client.json(&Call::get(format!("/api/v1/keys?limit=1000&after={last}"))).await?;
                keys.extend(page.keys);
                after = page.next_after.filter(|next| *next > last);
            }
            console.print_lines(layout(&keys).lines())
        }
        KeysCommand::Rotate(args) => {
            let request = json!({ "grace_s": args.grace.get().as_secs(), "expires_at": args.expires_at });
            let new: Record =
                client.json(&Call::post(&format!("/api/v1/keys/{}/rotate", args.id), &request, None)).await?;
            let has_end = new.get("expires_at").is_some_and(Value::is_string);
            let end = if has_end { format!("expires at {}", new.text("expires_at")) } else { "never expires".into() };
            console.note(format_args!(
                "created API key {}, which {end}; save it now, because it can't be shown again; \
                 key {} expires within {}",
                new.text("id"),
                args.id,
                args.grace
            ));
            console.print(new.text("key"))
        }
        KeysCommand::Revoke(args) => {
            client.send(&Call::delete(format!("/api/v1/keys/{}", args.id)), Answer::success).await?;
            console.note(format_args!("key {} is revoked", args.id));
            Ok(())
        }
        KeysCommand::Token(_) => {
            let answer: Record = client.json(&Call::get("/api/v1/token".to_owned())).await?;
            console.print(answer.text("token"))
        }
    }
}

fn layout(keys: &[Record]) -> Table {
    let left = Align::Left;
    let columns = [
        ("ID", Align::Right),
        ("NAME", left),
        ("OWNER", left),
        ("SCOPES", left),
        ("NAMESPACES", left),
        ("CREATED", left),
        ("LAST USED", left),
        ("EXPIRES", left),
        ("REVOKED", left),
    ];
    let mut table = Table::new(columns);
    for key in keys {
        let fields =
            ["id", "name", "owner", "scopes", "namespaces", "created_at", "last_used_at", "expires_at", "revoked_at"];
        table.row(&fields.map(|field| key.text(field)));
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_listed_one_a_line() {
        let page: KeyPage = serde_json::from_str(
            r#"{"keys":[{"id":12,"name":"laptop","owner":"me","scopes":["links:read","ids"],"namespaces":["a.*"],
            "created_at":"2026-01-01T00:00:00Z","revoked_at":null}],"next_after":null}"#,
        )
        .unwrap();
        assert_eq!(
            layout(&page.keys).lines(),
            [
                "ID  NAME    OWNER  SCOPES          NAMESPACES  CREATED               LAST USED  EXPIRES  REVOKED",
                "12  laptop  me     links:read,ids  a.*         2026-01-01T00:00:00Z  -          -        -"
            ]
        );
    }
}
