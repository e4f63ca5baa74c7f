//! The cost of reading one page of a list doesn't depend on how many links there are, or who owns them.

use stint_model::access::OwnerId;
use stint_model::links::link::search_text::search_terms;
use stint_model::links::ports::link_search::LinkSearch as _;
use stint_model::links::ports::link_store::{LinkStore as _, ListQuery};
use stint_model::links::short_domain::DomainId;
use stint_model::links::short_domain::on_domain::OnDomain;

use super::{database, number, open_single, run};
use crate::postgres::links::list_statement;

#[tokio::test]
async fn a_page_reads_only_the_links_it_shows() {
    let store = open_single(&database());
    // One owner has 50,000 links, and 5,000 owners have one newer link each. Most plans would be made for the small
    // owners.
    run(
        &store,
        "INSERT INTO links (key, created_at, owner_id, url)
         SELECT n, 1767225600000 + n, 1 + greatest(n - 50000, 0), 'https://example.com/'
         FROM generate_series(1, 55000) AS n",
    )
    .await;
    run(&store, "UPDATE links SET domain_id = 1 WHERE key <= 3000").await;
    run(&store, "ANALYZE links").await;
    for owner in [1, 77, 1, 78, 1, 79, 1, 80] {
        let query = ListQuery {
            owner: Some(OwnerId(owner)),
            tag: None,
            domain: OnDomain::Any,
            deleted: false,
            after: None,
            limit: 20,
        };
        let expected = if owner == 1 { 20 } else { 1 };
        assert_eq!(store.list(query).await.unwrap().len(), expected);
    }
    let kept = "SELECT count(*) FROM pg_prepared_statements WHERE statement LIKE '%SELECT links' || '.key%'";
    assert_eq!(number(&store, kept).await, 0, "no plan may be kept for other owners");

    let pool = &store.servers.primary().unwrap().pool.connections;
    let further = OnDomain::Further(DomainId::new(1).unwrap());
    for (owner, domain, index) in [
        (Some(OwnerId(1)), OnDomain::Any, "using links_by_owner"),
        (None, OnDomain::Any, "using links_by_time"),
        (Some(OwnerId(1)), further, "using links_on_domain_by_owner"),
        (None, further, "using links_on_domain_by_time"),
    ] {
        let list =
            list_statement(&ListQuery { owner, tag: None, domain, deleted: false, after: None, limit: 20 }, false);
        let explain = format!("EXPLAIN (ANALYZE, COSTS off, TIMING off, SUMMARY off) {list}");
        let query = sqlx::query_as(sqlx::AssertSqlSafe(explain)).persistent(false).bind(1).bind(None::<String>);
        let query = query.bind(i64::MAX).bind(i64::MAX).bind(20_i64);
        let plan: Vec<(String,)> = query.fetch_all(pool).await.unwrap();
        let plan: String = plan.into_iter().map(|(line,)| line + "\n").collect();
        let scan = plan.lines().find(|line| line.contains(index)).expect(&plan);
        assert!(scan.contains("rows=20 ") && !plan.contains("Sort"), "{plan}");
    }
}

#[tokio::test]
async fn a_search_reads_few_links_before_postgres_has_analyzed_an_import() {
    let store = open_single(&database());
    run(&store, "ALTER TABLE link_search SET (autovacuum_enabled = off)").await;
    run(&store, "INSERT INTO link_search SELECT n, n, 1, 'page' || n FROM generate_series(1, 20000) AS n").await;
    for owner in [Some(OwnerId(1)), None] {
        let query = ListQuery { owner, tag: None, domain: OnDomain::Any, deleted: false, after: None, limit: 20 };
        assert_eq!(store.search(query, search_terms("missing").remove(0)).await.unwrap(), []);
    }
    run(&store, "SELECT pg_stat_force_next_flush()").await;
    let read = "SELECT sum(idx_tup_read)::bigint FROM pg_stat_user_indexes WHERE relname = 'link_search'";
    let read = number(&store, read).await;
    assert!((1..100).contains(&read), "{read} entries were read");
}
