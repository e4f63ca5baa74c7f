//! Records when requests for ordered IDs began and ended, and checks that their IDs rise in that order.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The answered requests of one namespace. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct OrderHistory(Arc<Mutex<Vec<Answer>>>);

#[derive(Clone, Copy, Debug)]
struct Answer {
    began: Instant,
    ended: Instant,
    id: u64,
}

impl OrderHistory {
    /// Sends a request, and records its ID if it gets one.
    pub async fn record(&self, request: impl Future<Output = Option<u64>>) {
        let began = Instant::now();
        if let Some(id) = request.await {
            self.0.lock().push(Answer { began, ended: Instant::now(), id });
        }
    }

    pub fn answers(&self) -> usize {
        self.0.lock().len()
    }

    /// Checks that no ID came twice, and that no request got a lower ID than one that had ended before it began.
    pub fn check(&self) -> Result<(), String> {
        let mut answers = self.0.lock().clone();
        answers.sort_by_key(|answer| answer.id);
        if let Some([twice, _]) = answers.array_windows().find(|[a, b]| a.id == b.id) {
            return Err(format!("the ordered ID {} was issued twice", twice.id));
        }
        // Among the requests with lower IDs, the one that began last.
        let mut latest = *answers.first().ok_or("no ordered ID was issued")?;
        for answer in answers {
            if answer.ended < latest.began {
                return Err(format!("the ordered ID {} was requested after {} had been issued", latest.id, answer.id));
            }
            latest = std::cmp::max_by_key(latest, answer, |it| it.began);
        }
        Ok(())
    }
}
