//! A command that names the setting that it replaces undoes no other change.

use futures_util::future::join_all;
use stint_idgen::allocator::{Command, PatternAction, Refusal, Reply, Setting};
use stint_idgen::snowflake::WorkerRange;
use stint_testbed::wait_for;

use super::cluster::TestCluster;
use crate::ports::coordination::{Allocator, MemberChange};
use crate::rpc::Replacement;
use crate::testing::{ORDERS, create_orders, orders};

fn quota(quota: Option<u64>) -> Setting {
    Setting::Namespace { name: orders(), quota, max_block: ORDERS.max_block }
}

fn changed_to(current: &Setting) -> Reply {
    Reply::Refused(Refusal::SettingChanged(current.clone()))
}

#[tokio::test]
async fn of_the_replacements_in_one_batch_the_first_wins_and_the_others_learn_its_value() {
    let cluster = TestCluster::found(1).await;
    let (holder, leader) = (cluster.holder(), cluster.node(1).group());
    let unknown = holder.replace(quota(None), quota(Some(1))).await.unwrap();
    assert_eq!(unknown, Reply::Refused(Refusal::UnknownNamespace(orders())));
    holder.submit(create_orders()).await.unwrap();
    let replies = join_all((1..=5).map(|new| leader.replace(quota(None), quota(Some(new))))).await;
    let replies: Vec<_> = replies.into_iter().map(Result::unwrap).collect();
    assert_eq!(replies[1..], vec![changed_to(&quota(Some(1))); 4]);

    // The plain command of an older node counts too.
    let (_, reply) = tokio::join!(leader.submit(quota(Some(7)).into()), leader.replace(quota(Some(1)), quota(None)));
    assert_eq!(reply.unwrap(), changed_to(&quota(Some(7))));
    cluster.stop().await;
}

#[tokio::test]
async fn a_late_copy_is_refused_even_if_the_value_is_back_or_another_member_leads() {
    let cluster = TestCluster::found(3).await;
    let holder = cluster.holder();
    let pattern = |max_namespaces| Setting::Pattern { prefix: "t.".parse().unwrap(), max_namespaces };
    let pool = |size| Setting::Pool { name: "snowflake".parse().unwrap(), workers: WorkerRange::new(0, size).unwrap() };
    let action = PatternAction::Create { spec: ORDERS, ordered: false, max_namespaces: 1 };
    holder.submit(create_orders()).await.unwrap();
    holder.submit(Command::Pattern { prefix: "t.".parse().unwrap(), action }).await.unwrap();
    let member = cluster.node(1).group();
    for (first, second) in [(quota(None), quota(Some(5))), (pattern(1), pattern(2)), (pool(1_024), pool(8))] {
        let seen = wait_for("the leader's progress", async || member.confirmed_leader(None).await.1).await;
        for (old, new) in [(&first, &second), (&second, &first)] {
            let replace =
                async || holder.replace(old.clone(), new.clone()).await.ok().filter(|it| *it == changed_to(new));
            wait_for("the new value", replace).await;
        }
        for _ in 0..2 {
            let copy = || Replacement { old: first.clone(), new: second.clone() };
            let (reply, _) =
                wait_for("a reply", async || member.replace_after(Some(seen), copy(), true).await.ok()).await;
            assert_eq!(reply, changed_to(&first));
            wait_for("another leader", async || holder.change_members(MemberChange::Transfer { to: None }).await.ok())
                .await;
        }
    }
    cluster.stop().await;
}
