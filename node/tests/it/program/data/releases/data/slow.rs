//! The tests that `make test` leaves to `make test-slow`.

use super::*;

#[test]
fn the_dev_directory_of_each_earlier_release_opens_whole() {
    for_each(releases().filter(|release| *release != latest()), open_dev_directory);
}

#[test]
fn the_dev_directory_of_each_release_moves_whole_to_a_fleet() {
    for_each(sample(releases()), async |release| {
        let cluster = Cluster::of(1).start_all().await;
        let database = tokio::task::spawn_blocking(fresh_database).await.unwrap();
        unpack(&release.join("dev.tar.gz"), cluster.dir.path());
        let (allocators, code_key) = (cluster.allocators(), cluster.dir.path().join("stint-secrets/code_key"));
        let command = format!(
            "cp -a data before; stint move --data-dir data --allocators {allocators}
             diff -r -x FORMAT -x MOVED before data"
        );
        shell(&command, cluster.dir.path(), &[("DATABASE_URL", &database), ("STINT_CLUSTER_SECRET", SECRET)]).await;
        let settings = [
            ("DATABASE_URL", database.as_str()),
            ("STINT_CODE_KEY_FILE", code_key.to_str().unwrap()),
            ("STINT_HTTP__PUBLIC_URL", PUBLIC_URL),
            ("STINT_CLICKS__KEEP_DAYS", KEEP_DAYS),
        ];
        let node = cluster.serve_links(1, &settings).await;
        ready(&node).await;
        let mut answers = answers(&release.join("dev.json.gz"));
        // The new allocators have another identity, and don't know who got the old IDs.
        answers
            .exchanges
            .retain(|it| !["/api/v1/cluster", "/api/v1/ids/"].iter().any(|path| it.request.contains(path)));
        for exchange in answers.exchanges.iter_mut().filter(|it| it.request.contains("/api/v1/namespaces/")) {
            // All granted IDs count as used.
            if let Some(Value::Object(totals)) = exchange.answer.get_mut("body") {
                totals.retain(|name, _| !["live", "used", "returned", "lost"].contains(&name.as_str()));
            }
        }
        replay(&node.client(), &answers.exchanges).await;
        check_next_ids(&node.client(), &answers).await;
        check_new_link(&node.client(), "moved").await;
    });
}

#[test]
fn the_database_and_the_allocators_of_each_earlier_release_open_whole() {
    for_each(releases().filter(|release| *release != latest()), open_fleet);
}

#[test]
fn the_export_of_each_release_is_imported_whole() {
    for_each(sample(releases()), async |release| {
        // Without this file, a node accepts no rules for countries.
        let mmdb = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&mmdb, countries::file(&[(127, "DE")])).unwrap();
        let settings = [("http.public_url", PUBLIC_URL), ("clicks.country_database", mmdb.path().to_str().unwrap())];
        let node = TestNode::start_with(&settings).await;
        let server = format!("http://{}", node.node.address);
        let environment = [("STINT_SERVER", server.as_str()), ("STINT_KEY", node.key.as_str())];
        let (export, file) = (unzipped(&release.join("export.ndjson.gz")), node.dir.path().join("links.ndjson"));
        std::fs::write(&file, &export).unwrap();
        if export.contains(SHORT_DOMAIN) {
            let path = format!("/api/v1/short-domains/{SHORT_DOMAIN}");
            let put = node.client().request(Method::PUT, &path, &[("content-type", "application/json")], "{}".into());
            assert_eq!(node.client().send(put).await.status, 201);
        }
        let mut import = vec!["links", "import", "--keep-codes", file.to_str().unwrap()];
        import.extend(export.contains("\"team\":").then_some("--keep-teams"));
        let import = run(&import, &environment).await;
        assert!(import.status.success(), "{}", String::from_utf8_lossy(&import.stderr));

        let again = String::from_utf8(run(&["links", "export"], &environment).await.stdout).unwrap();
        let mut differences = Vec::new();
        compare("export", &links_by_url(&export), &links_by_url(&again), &mut differences);
        assert!(differences.is_empty(), "{}", differences.join("\n"));
        let mut redirects = answers(&release.join("dev.json.gz")).exchanges;
        redirects.retain(|exchange| exchange.answer["status"] == 302);
        replay(&node.client(), &redirects).await;
    });
}

#[test]
fn the_allocators_export_of_each_release_is_imported_whole() {
    // The import checks that the old allocators are down, so no other test may listen on their addresses meanwhile.
    let _lock = recorded_addresses();
    let with_export = releases().filter(|release| release.join("allocators.export.gz").exists());
    for_each(sample(with_export), async |release| {
        let cluster = Cluster::of(1).start_all().await;
        std::fs::write(cluster.dir.path().join("export"), unzipped(&release.join("allocators.export.gz"))).unwrap();
        let import = format!("stint cluster import export --allocators {}", cluster.allocators());
        shell(&import, cluster.dir.path(), &[("STINT_CLUSTER_SECRET", SECRET)]).await;
        let node = cluster.serve(1, &[]).await;
        check_next_ids(&node.client(), &answers(&release.join("fleet.json.gz"))).await;
        node.client().post("/api/v1/ids", &json!({ "namespace": "pins" })).await.problem(409, "namespace-paused");
    });
}
