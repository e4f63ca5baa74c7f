//! The condition with which both databases select the links of a short domain.

use stint_model::links::short_domain::on_domain::OnDomain;

/// The threshold between two query plans for listing by tag and domain. If the domain has fewer links, the query scans
/// the domain's links. Otherwise it scans the tag's links, where it is likely to find matches soon.
pub(super) const FEW: i64 = if cfg!(test) { 4 } else { 50_000 };

/// The SQL condition that a row of `links` is on this short domain.
pub(super) fn on_domain(domain: OnDomain) -> String {
    in_table("links", domain)
}

/// The SQL condition that a row of `click_totals AS total` is on this short domain.
pub(super) fn total_on_domain(domain: OnDomain) -> String {
    in_table("total", domain)
}

/// The SQL condition that a row of `table` is on this short domain. The redundant `domain_id > 0` lets the database use
/// the partial index with that condition.
fn in_table(table: &str, domain: OnDomain) -> String {
    match domain {
        OnDomain::Any => "true".to_owned(),
        OnDomain::First => format!("({table}.domain_id > 0) IS NOT TRUE"),
        OnDomain::Further(id) => format!("{table}.domain_id > 0 AND {table}.domain_id = {}", id.get()),
    }
}

/// The SQL condition that `link.key` is a link on this short domain, for a table without a `domain_id`.
pub(super) fn key_on_domain(domain: OnDomain) -> String {
    match domain {
        OnDomain::Any => on_domain(domain),
        _ => format!("EXISTS (SELECT 1 FROM links WHERE links.key = link.key AND {})", on_domain(domain)),
    }
}
