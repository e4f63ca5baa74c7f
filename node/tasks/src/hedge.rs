//! Hedged requests: a second server is asked only if the first fails or is slow.

use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

/// Returns the result of `first`. If `first` fails or takes longer than `delay`, `second` runs too, and the earlier
/// success wins. If `second` returns `None`, the result of `first` stands.
pub async fn hedge<T, E>(
    first: impl Future<Output = Result<T, E>>,
    delay: Duration,
    second: impl Future<Output = Option<T>>,
) -> Result<T, E> {
    let mut first = pin!(first);
    let mut second = pin!(second);
    let result = if let Ok(result) = timeout(delay, &mut first).await {
        result
    } else {
        tokio::select! {
            biased;
            result = &mut first => result,
            found = &mut second => return match found {
                Some(found) => Ok(found),
                None => first.await,
            },
        }
    };
    match result {
        Ok(found) => Ok(found),
        Err(error) => second.await.ok_or(error),
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    async fn after<T>(seconds: u64, result: T) -> T {
        sleep(Duration::from_secs(seconds)).await;
        result
    }

    #[tokio::test(start_paused = true)]
    async fn the_second_server_is_asked_after_a_failure_or_the_delay_and_can_only_help() {
        // Each pair has a time in seconds, and a result.
        for (first, second, expected) in [
            ((4, Ok(1)), (0, Some(2)), (4, Ok(1))),
            ((1, Err(())), (1, Some(2)), (2, Ok(2))),
            ((1, Err(())), (1, None), (2, Err(()))),
            ((9, Ok(1)), (1, Some(2)), (6, Ok(2))),
            ((9, Ok(1)), (1, None), (9, Ok(1))),
            ((6, Ok(1)), (3, Some(2)), (6, Ok(1))),
            ((6, Err(())), (3, Some(2)), (8, Ok(2))),
        ] {
            let began = Instant::now();
            let result = hedge(after(first.0, first.1), Duration::from_secs(5), after(second.0, second.1)).await;
            assert_eq!((began.elapsed().as_secs(), result), expected, "{first:?}, {second:?}");
        }
    }
}
