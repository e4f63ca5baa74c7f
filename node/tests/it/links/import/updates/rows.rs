//! Rows with several addresses, and tables whose columns need the user's help.

use super::update;
use crate::support::TestNode;
use crate::support::short_domains::visit;

#[tokio::test]
async fn a_former_address_finds_a_link_only_without_a_slug_and_two_links_in_a_row_are_refused() {
    let node = TestNode::start_with(&[("http.public_url", "https://sho.rt")]).await;
    let admin = node.client();
    update(&node, "slug,url\njobs,@old\nfair,@old\n", &[]).await;
    for cells in [
        "\"https://sho.rt/jobs, https://sho.rt/fair\",",
        "\"/jobs, /fair\",",
        "\"https://bit.ly/jobs, https://bit.ly/fair\",",
        "https://bit.ly/jobs,fair",
        "\"https://sho.rt/jobs, /fair\",",
        "\"https://sho.rt/none, https://sho.rt/jobs, https://sho.rt/fair\",",
    ] {
        let (code, _, said) = update(&node, &format!("Short link,Keyword,url\n{cells},@new\n"), &[]).await;
        assert!(code == 1 && said.contains("are different links") && !said.contains("lacks the"), "{cells}: {said}");
    }
    for file in ["Slug,Short link,url\nfair,https://sho.rt/jobs,@new\n", "Slug,Alias,url\nfair,jobs,@new\n"] {
        let (code, _, said) = update(&node, file, &[]).await;
        assert!(code == 1 && said.contains("are different links"), "{said}");
    }
    for name in ["jobs", "fair"] {
        assert_eq!(visit(&admin, "sho.rt", name).await, "old");
    }

    let file = "Slug,Short link,url\n,https://bit.ly/jobs,@new\nautumn,https://bit.ly/leaves,@autumn\n";
    assert_eq!(update(&node, file, &[]).await.0, 0);
    assert_eq!(visit(&admin, "sho.rt", "jobs").await, "new");
    assert_eq!(admin.get("/api/v1/links/leaves").await.json()["code"], "autumn");
    let both_names = "Short link,url\n\"https://sho.rt/leaves, https://sho.rt/autumn\",@later\n";
    assert_eq!(update(&node, both_names, &[]).await.0, 0);
}

#[tokio::test]
async fn numbered_columns_apply_with_any_header_and_advice_names_what_works() {
    let node = TestNode::start().await;
    let numbers = ["--site", "https://example.com", "--column", "1=alias", "--column", "2=url"];
    for (round, header) in ["", "Formerly,Nowadays\n", "url,title\n"].into_iter().enumerate() {
        let (code, total, said) =
            update(&node, &format!("{header}/a{round}/b,/first\n/c{round}/d,/second\n"), &numbers).await;
        assert!(code == 0 && total.contains("2 created"), "{header}{total}{said}");
        assert_eq!(visit(&node.client(), "localhost", &format!("a{round}/b")).await, "first");
    }
    update(&node, "slug,url,url\ntwice,@stage,@live\n", &["--column", "3=url", "--column", "2=ignore"]).await;
    assert_eq!(visit(&node.client(), "localhost", "twice").await, "live");
    for (file, created) in [("e1,TBD\nf1,@f\n", "1 created, 0 reused, 1 refused"), ("g1 @g\n", "1 created")] {
        let (_, total, said) = update(&node, file, &numbers[2..]).await;
        assert!(total.contains(created), "{total}{said}");
    }
    for (file, advice) in [
        ("Town,Word,Ticket Shop\nGraz,graz,\nLinz,linz,\nWels,wels,@wels\n", "'Ticket Shop=url'"),
        ("/old/map,/map\n/old/menu,/menu\n", "N=url"),
        ("Town,\nWels,@wels\n", "2=url"),
        ("{\"default\": {\"far\": \"@\"},\n\"all\": [{\"near\": \"map\", \"far\": \"@map\"}]}", "keep only that list"),
    ] {
        let (code, _, said) = update(&node, file, &[]).await;
        assert!(code != 0 && said.contains(advice), "{said}");
    }
}
