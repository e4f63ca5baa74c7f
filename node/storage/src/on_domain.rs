//! The condition with which both databases select the links of a short domain.

use stint_model::domain::on_domain::OnDomain;

/// A domain with fewer links is read as a whole. With more, its links are likely to come up soon among those with a tag.
pub(super) const FEW: i64 = if cfg!(test) { 4 } else { 50_000 };

/// A condition on the table `links`.
pub(super) fn on_domain(domain: OnDomain) -> String {
    in_table("links", domain)
}

/// The same for `click_totals AS total`.
pub(super) fn total_on_domain(domain: OnDomain) -> String {
    in_table("total", domain)
}

/// A database uses a partial index only if the statement has its condition.
fn in_table(table: &str, domain: OnDomain) -> String {
    match domain {
        OnDomain::Any => "true".to_owned(),
        OnDomain::First => format!("({table}.domain_id > 0) IS NOT TRUE"),
        OnDomain::Further(id) => format!("{table}.domain_id > 0 AND {table}.domain_id = {}", id.get()),
    }
}

/// A condition on a table `link` that has only the keys of links.
pub(super) fn key_on_domain(domain: OnDomain) -> String {
    match domain {
        OnDomain::Any => on_domain(domain),
        _ => format!("EXISTS (SELECT 1 FROM links WHERE links.key = link.key AND {})", on_domain(domain)),
    }
}
