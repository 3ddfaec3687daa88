//! Exponential backoff for a stream that retries by itself, such as a watch.

use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use pauses::Backoff;
use tokio::time::{self, Instant};

/// The first delay.
const INITIAL: Duration = Duration::from_millis(200);
/// The backoff resets after this long without an error.
const RESET_AFTER: Duration = Duration::from_secs(60);

/// Delays polling the stream after each error. The delay doubles up to `longest`.
///
/// It resets after a minute without errors, not on the next item. A watch yields an item whenever it starts a list, so
/// the delay would otherwise never grow against an API server that rejects every list.
pub fn after_errors<S, T, E>(stream: S, longest: Duration) -> impl Stream<Item = Result<T, E>>
where
    S: Stream<Item = Result<T, E>>,
{
    let backoff = Backoff { first: INITIAL, longest };
    let begin = (Box::pin(stream), Delays { backoff, next: backoff.first, failed: None }, None);
    stream::unfold(begin, |(mut stream, mut delays, pause)| async move {
        if let Some(pause) = pause {
            time::sleep(pause).await;
        }
        let item = stream.next().await?;
        let pause = item.is_err().then(|| delays.next());
        Some((item, (stream, delays, pause)))
    })
}

/// Doubling delays with ±10% jitter, so that nodes do not retry in lockstep.
#[derive(Debug)]
struct Delays {
    backoff: Backoff,
    next: Duration,
    failed: Option<Instant>,
}

impl Delays {
    /// Records a failure and returns the delay.
    fn next(&mut self) -> Duration {
        let now = Instant::now();
        if self.failed.replace(now).is_none_or(|last| now.duration_since(last) > RESET_AFTER) {
            self.next = self.backoff.first;
        }
        let pause = self.next;
        self.next = self.backoff.after(pause);
        pause.mul_f64(rand::random_range(0.9..1.1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Rounds to the nearest delay without jitter.
    fn about(pause: Duration) -> u128 {
        let millis = pause.as_millis();
        [0, 200, 400, 800, 1_000].into_iter().min_by_key(|step: &u128| step.abs_diff(millis)).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn delay_grows_despite_items_between_errors_and_resets_after_a_minute() {
        // Like a watch whose lists are rejected: it starts one, then fails.
        let refused = stream::iter((0..14).map(|number| if number % 2 == 0 { Ok(()) } else { Err(()) }));
        let mut stream = Box::pin(after_errors(refused, Duration::from_secs(1)));
        let mut waited = Vec::new();
        for round in 0..7 {
            if round == 6 {
                time::sleep(RESET_AFTER * 2).await;
            }
            let since = Instant::now();
            stream.next().await.unwrap().unwrap();
            waited.push(about(since.elapsed()));
            stream.next().await.unwrap().unwrap_err();
        }
        let since = Instant::now();
        assert!(stream.next().await.is_none());
        assert_eq!(waited[..6], [0, 200, 400, 800, 1_000, 1_000]);
        assert_eq!(about(since.elapsed()), 200);
    }
}
