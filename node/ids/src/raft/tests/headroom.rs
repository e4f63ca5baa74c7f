//! How long a node goes on issuing IDs after the allocator became unreachable.

use super::*;

const HEADROOM: Duration = Duration::from_mins(10);
/// How often a test draws.
const STEP: Duration = Duration::from_millis(100);

impl Node {
    async fn pass(&self, time: Duration) {
        self.clock.advance(time);
        tokio::time::advance(time).await;
        tokio::task::yield_now().await;
    }

    /// Draws from `orders` at a steady rate, until `time` has passed or no IDs are left. Returns how long that took.
    async fn draw_steadily(&self, per_second: u64, time: Duration) -> Duration {
        let mut passed = Duration::ZERO;
        while passed < time && self.ids.issue(&name("orders"), per_second / 10).await.is_ok() {
            self.pass(STEP).await;
            passed += STEP;
        }
        passed
    }
}

#[tokio::test(start_paused = true)]
async fn ten_seconds_after_a_load_began_the_reserved_ids_last_for_half_the_headroom() {
    for (per_second, began_after_ms) in [(10, 0), (70, 300), (70, 900), (1_000, 500), (1_000, 999)] {
        for age in [10, 25, 90, 400].map(Duration::from_secs) {
            let rig = Rig::new();
            rig.create(name("orders"), 1 << 40);
            let node = rig.node_of(RaftIdOptions {
                label: "test".to_owned(),
                headroom: HEADROOM,
                min_block: 1_000,
                min_links_block: 1_000,
                max_block: 10_000_000,
                patience: PATIENCE,
            });
            // The load can begin at any moment between two measurements of the rate.
            node.ids.issue(&name("orders"), 1).await.unwrap();
            node.pass(Duration::from_millis(began_after_ms)).await;
            assert_eq!(node.draw_steadily(per_second, age).await, age);
            rig.allocator.is_down.store(true, Ordering::Relaxed);
            let lasted = node.draw_steadily(per_second, 3 * HEADROOM).await;
            let expected = HEADROOM / 2..=HEADROOM * 7 / 4;
            assert!(expected.contains(&lasted), "{per_second}/s for {age:?}: IDs lasted {lasted:?}");
        }
    }
}
