//! Memory tuning. With 10,000 Services, the budget is 20 MiB for a speaker and 120 MiB for the operator.
//!
//! The allocator uses one arena instead of one per thread. After a large list, [`trim`] releases free memory, which
//! would otherwise stay at its peak.

// mallopt and malloc_trim have no safe wrapper.
#![allow(unsafe_code)]

use std::time::Duration;

/// How long after a change to call [`trim`]. By then the work that the change caused has finished.
pub const TRIM_DELAY: Duration = Duration::from_secs(10);

/// Configures the allocator. Call it before starting any thread.
#[cfg(target_env = "gnu")]
pub fn configure() {
    // Blocks of at least this size, such as a page of a list, get their own mapping and are released when freed.
    const MAPPED_FROM: i32 = 128 * 1024;
    // SAFETY: mallopt takes two numbers, touches only the allocator's own settings and is called while this is the only thread.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
        libc::mallopt(libc::M_MMAP_THRESHOLD, MAPPED_FROM);
        libc::mallopt(libc::M_TRIM_THRESHOLD, MAPPED_FROM);
    }
}

/// Other C libraries have no arenas.
#[cfg(not(target_env = "gnu"))]
pub fn configure() {}

/// Returns free memory to the operating system.
pub fn trim() {
    #[cfg(target_env = "gnu")]
    // SAFETY: malloc_trim takes the allocator's locks and touches only free memory.
    unsafe {
        libc::malloc_trim(0);
    }
}
