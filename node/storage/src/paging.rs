//! Reads links from a database up to a number of bytes. One link can be a thousand times as large as another, so a
//! number of rows doesn't limit memory.

use futures_util::{Stream, StreamExt as _};
use stint_model::links::link::Link;
use stint_model::links::ports::link_search::PAGE_BYTES;

/// Reads rows until their links fill [`PAGE_BYTES`]. Each result is a link with extra data, such as its click count.
pub(super) async fn read_page<R, T>(
    mut rows: impl Stream<Item = sqlx::Result<R>> + Unpin,
    convert: impl Fn(R) -> sqlx::Result<(Link, T)>,
) -> sqlx::Result<Vec<(Link, T)>> {
    let (mut page, mut bytes) = (Vec::new(), 0);
    while bytes < PAGE_BYTES
        && let Some(row) = rows.next().await
    {
        let (link, more) = convert(row?)?;
        bytes += link.weight();
        page.push((link, more));
    }
    Ok(page)
}

/// Reads links until they fill [`PAGE_BYTES`]. Like [`read_page`], for rows without extra data.
pub(super) async fn read_links<R>(
    rows: impl Stream<Item = sqlx::Result<R>> + Unpin,
    convert: fn(R) -> sqlx::Result<Link>,
) -> sqlx::Result<Vec<Link>> {
    let page = read_page(rows, |row| Ok((convert(row)?, ()))).await?;
    Ok(page.into_iter().map(|(link, ())| link).collect())
}
