//! A tokio runtime for servers and watches that run in the background of a blocking test.
//!
//! Dropping it never blocks. It does not report the results of its tasks, so they log their own errors.

use std::future::Future;

use anyhow::{Context, Result};
use tokio::runtime::{Builder, Runtime};

/// A runtime with one worker thread. Dropping it cancels its tasks.
pub(crate) struct Background {
    // Taken only by Drop.
    runtime: Option<Runtime>,
}

impl Background {
    /// Starts the worker thread, which inherits the network namespace of the calling thread.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub(crate) fn start(name: &str) -> Result<Self> {
        let runtime = Builder::new_multi_thread().worker_threads(1).thread_name(name).enable_all().build();
        Ok(Background { runtime: Some(runtime.with_context(|| format!("starting the thread {name}"))?) })
    }

    /// Runs a future to completion.
    pub(crate) fn block_on<F: Future>(&self, future: F) -> F::Output {
        self.runtime().block_on(future)
    }

    /// Starts a task that runs concurrently with the test.
    pub(crate) fn spawn(&self, future: impl Future<Output = ()> + Send + 'static) {
        self.runtime().spawn(future);
    }

    fn runtime(&self) -> &Runtime {
        self.runtime.as_ref().expect("only Drop takes the runtime")
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
