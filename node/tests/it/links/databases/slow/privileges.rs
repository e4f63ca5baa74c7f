//! Who can reach the tables, and what clients and operators learn if the database refuses a statement.

use serde_json::{Value, json};

use crate::support::connecting::{assert_says, migrate, serve, stint};
use crate::support::fleet::{create, create_eventually, followed};
use crate::support::{Postgres, Redis, commands, eventually, last_line, shell};

/// A new project on Supabase. `project` stands for its role `postgres`, which is no superuser.
const SUPABASE: &str = "
    CREATE ROLE project LOGIN CREATEROLE;
    ALTER DATABASE postgres OWNER TO project;
    CREATE SCHEMA extensions AUTHORIZATION project;
    CREATE ROLE anon;
    CREATE ROLE authenticated;
    CREATE ROLE service_role BYPASSRLS;
    GRANT USAGE ON SCHEMA public, extensions TO anon, authenticated, service_role;
    ALTER DEFAULT PRIVILEGES FOR ROLE project IN SCHEMA public GRANT ALL ON TABLES TO anon, authenticated, service_role;
    ALTER DEFAULT PRIVILEGES FOR ROLE project IN SCHEMA public
        GRANT ALL ON SEQUENCES TO anon, authenticated, service_role";

fn url_of(server: &Postgres, role: &str) -> String {
    server.url("postgres").replace("postgres@", &format!("{role}@"))
}

/// Whether Postgres refuses to let the role read the table.
fn is_denied(server: &Postgres, role: &str, table: &str) -> bool {
    server.execute(&format!(
        "CREATE FUNCTION pg_temp.is_denied() RETURNS boolean LANGUAGE plpgsql AS $$
         BEGIN PERFORM FROM {table}; RETURN false; EXCEPTION WHEN insufficient_privilege THEN RETURN true; END $$;
         SET ROLE {role};
         SELECT pg_temp.is_denied()"
    )) == "t"
}

/// The statement that a warning tells the operator to run.
fn cure(said: &str) -> &str {
    said.split("run `").nth(1).and_then(|rest| rest.split('`').next()).unwrap_or_else(|| panic!("no cure in {said:?}"))
}

#[tokio::test]
async fn the_documented_setup_for_supabase_hides_the_tables_from_its_data_api() {
    let server = Postgres::start();
    server.execute(SUPABASE);
    let page = std::fs::read_to_string("../docs/running/services.md").unwrap();
    let recipe = page.split("<!-- tested: supabase -->\n```sql").nth(1).unwrap().split("```").next().unwrap();
    server.execute(&format!("SET ROLE project; {recipe}"));
    let url = url_of(&server, "stint");
    server.execute("REVOKE USAGE ON SCHEMA extensions FROM stint");
    assert_says(&last_line(&stint("migrate", &url, &[]).await, 1), &["USAGE on the schema of the extension"]);
    server.execute("GRANT USAGE ON SCHEMA extensions TO stint");
    assert_eq!(migrate(&url, &[]).await, "");
    for role in ["anon", "authenticated", "service_role"] {
        assert!(is_denied(&server, role, "stint.api_keys"), "{role}");
    }

    // Searching must work without access to the schema in which the Postgres extensions are installed.
    server.execute("REVOKE USAGE ON SCHEMA extensions FROM stint");
    let (node, _cluster) = serve(&url, &[]).await;
    let code = create(&node.client(), "https://example.com/needle").await;
    eventually("it is indexed", || async { server.execute("SELECT count(*) FROM stint.link_search") == "1" }).await;
    assert_eq!(node.client().get("/api/v1/links?q=needle").await.json()["links"][0]["code"], code.as_str());
    let plan = "SET ROLE stint; SET search_path = stint; SET enable_seqscan = off;
                EXPLAIN SELECT key FROM link_search WHERE text LIKE '%needle%'";
    assert_says(&server.execute(plan), &["link_search_by_text"]);
    let log = node.whole_log().await;
    assert!(!log.contains("run `"), "{log}");
}

#[tokio::test]
async fn tables_that_a_data_api_can_reach_get_a_warning_whose_cure_works() {
    let server = Postgres::start();
    server.execute(SUPABASE);
    server.execute("SET ROLE project; CREATE TABLE of_another_program ()");
    let url = url_of(&server, "project");
    let warning = migrate(&url, &[]).await;
    assert!(!is_denied(&server, "anon", "api_keys"));
    let (_node, cluster) = serve(&url, &[]).await;
    cluster.wait_for_log("serve-1", &["WARN", cure(&warning)]).await;

    server.execute(&format!("SET ROLE project; {}", cure(&warning)));
    let open = "SELECT string_agg(DISTINCT table_name, ',') FROM information_schema.table_privileges
                WHERE grantee IN ('anon', 'authenticated')";
    assert_eq!(server.execute(open), "of_another_program");
    assert_eq!(migrate(&url, &[]).await, "");
}

/// A migrated database with the role `app`, which has the documented privileges.
async fn with_role() -> (Postgres, String) {
    let server = Postgres::start();
    migrate(&server.url("postgres"), &[]).await;
    server.execute("CREATE ROLE app LOGIN; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO app");
    let url = url_of(&server, "app");
    (server, url)
}

#[tokio::test]
async fn a_missing_privilege_is_no_outage_and_loses_no_click() {
    let (server, url) = with_role().await;
    let (node, cluster) = serve(&url, &[("STINT_IDS__MIN_BLOCK", "10"), ("STINT_IDS__MAX_BLOCK", "10")]).await;
    let (client, link) = (node.client(), json!({ "url": "https://example.com/new", "reuse": false }));
    let code = create(&client, "https://example.com/").await;

    server.execute("REVOKE INSERT ON links, click_days FROM app");
    let refused = client.try_create(&link).await;
    assert_says(&refused.problem(500, "database-refused"), &["trying again won't help"]);
    assert_eq!(refused.header("retry-after"), "");
    cluster.wait_for_log("serve-1", &["database-refused", "permission denied for table links"]).await;
    assert_eq!(followed(&client, &code).await, "https://example.com/");
    cluster.wait_for_log("serve-1", &["permission denied for table click_days"]).await;

    let (_late, other) = serve(&url, &[]).await;
    other.wait_for_log("serve-1", &["run `"]).await;
    server.execute(cure(&other.log("serve-1")));
    client.create(&link).await;
    let stats = format!("/api/v1/links/{code}/stats");
    eventually("the click is counted", || async { client.get(&stats).await.json()["clicks"] == 1 }).await;

    // The node notices this only when its reserved keys are used up.
    server.execute("REVOKE UPDATE ON lanes FROM app");
    eventually("a create fails", || async { client.try_create(&link).await.status != 201 }).await;
    client.try_create(&link).await.problem(500, "database-refused");
    server.execute("GRANT UPDATE ON lanes TO app");
    create_eventually(&client, &link).await;
}

#[tokio::test]
async fn a_node_whose_role_cannot_pass_the_start_checks_says_so_and_exits() {
    let (server, url) = with_role().await;
    drop(serve(&url, &[]).await);
    for (privilege, table) in [("SELECT", "_sqlx_migrations"), ("INSERT", "lanes"), ("UPDATE", "lanes")] {
        server.execute(&format!("REVOKE {privilege} ON {table} FROM app"));
        let output = stint("serve", &url, &[]).await;
        assert_eq!(output.status.code(), Some(1));
        let said = String::from_utf8(output.stderr).unwrap();
        assert_says(&said, &[&format!("permission denied for table {table}")]);
        assert_eq!(cure(&said), format!("GRANT {privilege} ON public.{table} TO app"));
        server.execute(cure(&said));
    }
}

#[tokio::test]
async fn a_link_that_a_constraint_refuses_does_not_fail_the_others_of_its_batch() {
    let (server, url) = with_role().await;
    server.execute("ALTER TABLE links ADD CHECK (url NOT LIKE '%/13')");
    let (node, _cluster) = serve(&url, &[]).await;
    let rows: Value = (0..40).map(|number| json!({ "url": format!("https://example.com/{number}") })).collect();
    let results = node.client().post("/api/v1/links/bulk", &rows).await.json();
    let statuses: Vec<_> = results.as_array().unwrap().iter().map(|result| result["status"].clone()).collect();
    assert_eq!(statuses, (0..40).map(|number| if number == 13 { 500 } else { 201 }).collect::<Vec<u16>>());
}

#[tokio::test]
async fn the_documented_restore_drops_no_database_that_its_role_can_not_connect_to() {
    let server = Postgres::start();
    let redis = Redis::start();
    let dir = tempfile::tempdir().unwrap();
    let port = server.port().to_string();
    let redis_url = redis.url();
    let environment = [("PGHOST", "127.0.0.1"), ("PGPORT", &port), ("PGUSER", "postgres"), ("REDIS_URL", &redis_url)];
    let run = async |commands: &str| shell(commands, dir.path(), &environment).await;
    let restore = commands("running/backup.md", "restore a fleet");
    server.execute("CREATE DATABASE stint");
    server.execute_on("stint", "CREATE TABLE links AS SELECT 'dumped' AS url");
    run(&commands("running/backup.md", "back up a fleet")).await;
    server.execute_on("stint", "UPDATE links SET url = 'newer'");

    server.execute("ALTER DATABASE stint ALLOW_CONNECTIONS false");
    let refused = run(&format!("! {{ {restore}\n}}")).await;
    assert_says(&String::from_utf8_lossy(&refused.stderr), &["is not currently accepting connections"]);
    server.execute("ALTER DATABASE stint ALLOW_CONNECTIONS true");
    assert_eq!(server.execute_on("stint", "TABLE links"), "newer");

    server.execute("DROP DATABASE stint");
    run(&restore).await;
    assert_eq!(server.execute_on("stint", "TABLE links"), "dumped", "a missing database stops nothing");
}
