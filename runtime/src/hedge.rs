//! Hedged requests: repeats an attempt that is late, without giving it up.
//!
//! A caller cannot tell a lost request from a slow one. A short timeout would never let a slow server finish, and a long
//! one waits for a dead server.

use std::time::Duration;

use futures::future::select_all;
use tokio::time::sleep;

/// Starts `attempt` at once, and again after each `interval`, up to `repeats` times. Returns the first result, and drops
/// the other attempts. It must be harmless if several attempts take effect.
pub async fn hedged<F: Future>(interval: Duration, repeats: u32, attempt: impl Fn() -> F) -> F::Output {
    let attempt = &attempt;
    let delayed = |number: u32| async move {
        if number > 0 {
            sleep(interval * number).await;
        }
        attempt().await
    };
    select_all((0..=repeats).map(|number| Box::pin(delayed(number)))).await.0
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::Instant;

    use super::*;

    /// The attempts take these times. Returns the attempt that answered, the time until then, and how many had started.
    async fn race(millis: [u64; 3]) -> (usize, u128, usize) {
        let (started, began) = (Cell::new(0), Instant::now());
        let attempt = || async {
            let number = started.replace(started.get() + 1);
            sleep(Duration::from_millis(millis[number])).await;
            number
        };
        (hedged(Duration::from_millis(100), 2, attempt).await, began.elapsed().as_millis(), started.get())
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_late_attempt_is_repeated_and_it_may_still_win() {
        assert_eq!(race([10, 10, 10]).await, (0, 10, 1));
        assert_eq!(race([9_000, 9_000, 10]).await, (2, 210, 3));
        assert_eq!(race([900, 900, 900]).await, (0, 900, 3));
    }
}
