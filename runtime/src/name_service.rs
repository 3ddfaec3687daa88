//! Keeps a static binary from loading the host's name-service modules.
//!
//! A static glibc loads the modules that `/etc/nsswitch.conf` lists, and with them the host's own libc. With Fedora's
//! `myhostname`, that crashes the process. `files` and `dns` are built in, and are what kubectl's resolver uses too.

#![allow(unsafe_code)]

/// Call this before the second thread starts. It does nothing in a dynamically linked binary.
pub fn restrict() {
    #[cfg(target_env = "gnu")]
    if cfg!(target_feature = "crt-static") {
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const libc::c_char, services: *const libc::c_char) -> libc::c_int;
        }
        for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files")] {
            // SAFETY: the signature is that of <nss.h>, and both strings are static and end in a null byte.
            unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
        }
    }
}
