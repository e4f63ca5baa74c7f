//! A command syncs its file and the file's directory before it reports success.

use stint_testbed::faults;

use crate::support::Cluster;

#[tokio::test]
async fn a_keys_file_and_an_export_are_synced_with_their_real_directory() {
    let cluster = Cluster::of(3).start_all().await;
    let dir = cluster.dir.path().canonicalize().unwrap();
    let preload: Vec<_> = faults::environment(&dir).await.iter().map(|(name, it)| format!("{name}='{it}'")).collect();
    cluster.shell("mkdir real && ln -s real/keys real/export .").await;
    let keys = "keys create --name orders --scopes ids --file";
    let export = &format!("cluster export --allocators {}", cluster.addresses[&1]);
    for (command, file, expected) in [
        (keys, "bare", "./bare\n.\n"),
        (keys, "keys", "./real/keys\n./real\n"),
        (keys, "/dev/stdout", ""),
        (export, "plain", "./plain.tmp\n.\n"),
        (export, "export", "./real/export.tmp\n./real\n"),
        (export, "/dev/stdout", ""),
    ] {
        let printed =
            cluster.shell(&format!(": >synced; SYNCED=synced {} stint {command} {file}", preload.join(" "))).await;
        let synced = std::fs::read_to_string(dir.join("synced")).unwrap();
        assert_eq!(synced.replace(dir.to_str().unwrap(), "."), expected, "{command} {file}");
        assert_eq!(printed.contains("sha256"), file == "/dev/stdout", "{printed}");
    }
    assert!(cluster.shell(&format!("stint {keys} /dev/stdout >both && cat both")).await.starts_with("{\"name\""));
}
