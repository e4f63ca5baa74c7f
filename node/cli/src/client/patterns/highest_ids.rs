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

/// Twice the size of 10,000 of the longest lines in UTF-16.
const MAX_BYTES: usize = 4 << 20;

/// The highest ID of each namespace. Tenants are named with or without the pattern's `prefix`.
pub(super) async fn read(path: &Path, prefix: &str) -> anyhow::Result<BTreeMap<String, u64>> {
    let reading = async {
        let mut bytes = Vec::new();
        tokio::fs::File::open(path).await?.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes).await?;
        ensure!(bytes.len() <= MAX_BYTES, "it has more than {MAX_BYTES} bytes");
        // This follows a byte order mark: PowerShell saves output as UTF-16.
        parse(&encoding_rs::UTF_8.decode(&bytes).0, prefix)
    };
    reading.await.with_context(|| format!("cannot use {}", path.display()))
}

fn parse(text: &str, prefix: &str) -> anyhow::Result<BTreeMap<String, u64>> {
    let (mut highest, mut has_begun) = (BTreeMap::<String, u64>::new(), false);
    for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
        if is_frame_of_psql(line.trim()) {
            continue;
        }
        let is_separator = |c: char| c.is_whitespace() || matches!(c, '|' | ',' | ';' | '"' | '\u{feff}');
        let cells: Vec<_> = line.split(is_separator).filter(|cell| !cell.is_empty()).collect();
        let Some(last) = cells.last() else { continue };
        let is_heading = cells.len() > 1 && !last.contains(|c: char| c.is_ascii_digit());
        if !std::mem::replace(&mut has_begun, true) && is_heading {
            continue;
        }
        let shown = || printable(line.trim()).chars().take(80).collect::<String>();
        let (name, id) = row(&cells, prefix).with_context(|| format!("line {number}, `{}`", shown()))?;
        // The results of several tables may be joined.
        highest.entry(name).and_modify(|known| *known = id.max(*known)).or_insert(id);
    }
    ensure!(!highest.is_empty(), "it has no line with a tenant and its highest ID");
    Ok(highest)
}

fn row(cells: &[&str], prefix: &str) -> anyhow::Result<(String, u64)> {
    let [tenant, id] = cells else { bail!("give two columns, the tenant and its highest ID") };
    let id = id.parse().ok().context("the second column must be a whole number")?;
    let tenant = tenant.replace(':', ".");
    let name = if tenant.starts_with(prefix) { tenant } else { format!("{prefix}{tenant}") };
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
            "t.acme\t41\nt:7\t2\nacme\t5\n",
        ] {
            assert_eq!(parse(text, "t.").unwrap(), [("t.7".to_owned(), 2), ("t.acme".to_owned(), 41)].into(), "{text}");
        }
    }

    #[test]
    fn a_doubtful_line_refuses_the_file() {
        for text in ["acme,\nb,2", "acme,\"1,024\"", "acme,1e6", "acme,-1", "a b,1", "a/b,1", ",5"] {
            assert!(parse(text, "t.").unwrap_err().to_string().starts_with("line 1,"), "{text}");
        }
        assert!(parse("tenant,max\n", "t.").is_err());
    }
}
