//! Reads the result of `SELECT tenant, max(id) … GROUP BY tenant`, as psql, mysql, sqlite3 or a CSV export writes it.
//!
//! A tenant that is overlooked would repeat IDs. So one line that can't be understood refuses the whole file.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use stint_idgen::allocator::NamespaceName;
use tokio::io::AsyncReadExt as _;

use crate::client::counters::is_frame_of_psql;
use crate::client::table::printable;

/// The largest file: twice what 10,000 lines of maximum length take in UTF-16.
const MAX_BYTES: usize = 4 << 20;

/// The highest ID of each namespace. Tenants are named with or without the pattern's `prefix`.
pub(super) async fn read(path: &Path, prefix: &str) -> anyhow::Result<BTreeMap<String, u64>> {
    let reading = async {
        let mut bytes = Vec::new();
        tokio::fs::File::open(path).await?.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes).await?;
        ensure!(bytes.len() <= MAX_BYTES, "it has more than {MAX_BYTES} bytes");
        // `decode` honours a byte order mark: PowerShell saves output as UTF-16.
        parse(&encoding_rs::UTF_8.decode(&bytes).0, prefix)
    };
    reading.await.with_context(|| format!("cannot use {}", path.display()))
}

fn parse(text: &str, prefix: &str) -> anyhow::Result<BTreeMap<String, u64>> {
    let (mut highest, mut has_begun, mut has_full_names, mut rows) = (BTreeMap::<String, u64>::new(), false, None, 0);
    for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        if is_frame_of_psql(line.trim()) {
            let count = line.trim_matches(|c: char| !c.is_ascii_digit()).parse::<u64>();
            ensure!(count.is_err() || count == Ok(rows), "line {number} says {}, but the file has {rows}", line.trim());
            continue;
        }
        let is_separator = |c: char| c.is_whitespace() || matches!(c, '|' | ',' | ';' | '"' | '\u{feff}');
        let cells: Vec<_> = line.split(is_separator).filter(|cell| !cell.is_empty()).collect();
        let Some(last) = cells.last() else { continue };
        let is_heading =
            cells.len() > 1 && !["NULL", "null", "\\N"].contains(last) && !last.contains(|c: char| c.is_ascii_digit());
        if !std::mem::replace(&mut has_begun, true) && is_heading {
            continue;
        }
        let shown = || printable(line.trim()).chars().take(80).collect::<String>();
        let (name, id) =
            row(&cells, prefix, &mut has_full_names).with_context(|| format!("line {number}, `{}`", shown()))?;
        rows += 1;
        // A tenant can occur twice, if the results of several tables were concatenated.
        highest.entry(name).and_modify(|known| *known = id.max(*known)).or_insert(id);
    }
    ensure!(!highest.is_empty(), "it has no line with a tenant and its highest ID");
    Ok(highest)
}

/// Parses a row into a namespace and its highest ID. All rows or none must have the prefix, which `has_full_names`
/// tracks: under the pattern `t-*`, a tenant `t-shirts` would look like a full name.
fn row(cells: &[&str], prefix: &str, has_full_names: &mut Option<bool>) -> anyhow::Result<(String, u64)> {
    let [tenant, id] = cells else { bail!("give two columns, the tenant and its highest ID") };
    let id = id.parse().ok().context("the second column must be a whole number")?;
    let tenant = tenant.replace(':', ".").to_ascii_lowercase();
    let is_full = tenant.starts_with(prefix);
    ensure!(
        *has_full_names.get_or_insert(is_full) == is_full,
        "only some names begin with `{prefix}`; put it before every tenant"
    );
    let name = if is_full { tenant } else { format!("{prefix}{tenant}") };
    Ok((name.parse::<NamespaceName>()?.into(), id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_output_of_each_tool_gives_the_same_ids() {
        for text in [
            " tenant | max \n--------+-----\n acme   |  41\n 7      |   2\n(2 rows)\n\n",
            "+---+---+\n| tenant | max(id) |\n+---+---+\n| acme | 41 |\n| 7 | 2 |\n+---+---+\n",
            "acme|41\r7|2",
            "\"Tenant\";\"Highest ID\"\r\n\"acme\";\"41\"\r\n7;2\r\n;\r\n",
            "t.acme\t41\nt:7\t2\nT.Acme\t5\n",
        ] {
            assert_eq!(parse(text, "t.").unwrap(), [("t.7".to_owned(), 2), ("t.acme".to_owned(), 41)].into(), "{text}");
        }
    }

    #[test]
    fn a_doubtful_line_refuses_the_file() {
        for text in ["acme,\nb,2", "acme,\"1,024\"", "acme,1e6", "acme,-1", "a b,1", "a/b,1", ",5", "b,NULL\na,1"] {
            assert!(parse(text, "t.").unwrap_err().to_string().starts_with("line 1,"), "{text}");
        }
        for text in ["tenant,max\n", "a|1\n(2 rows)", "a,1\nt.shirts,2"] {
            assert!(parse(text, "t.").is_err(), "{text}");
        }
    }
}
