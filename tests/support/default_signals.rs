//! Gives every program that a test starts the default actions for signals. Each test binary that
//! runs our programs includes this file, and needs no call.
//!
//! A background job of a script ignores SIGINT and SIGQUIT, and `nohup` adds SIGHUP. A child
//! inherits that, and would never react to the signal of a test. A handler is not inherited, so
//! the test binary replaces "ignore" by a handler that does nothing.

#![expect(unsafe_code, reason = "changes the actions for signals before `main` runs")]

use std::{ffi::c_int, mem, ptr};

/// The loader calls the functions of this section before `main`.
#[used]
#[cfg_attr(target_os = "macos", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_os = "macos"), unsafe(link_section = ".init_array"))]
static BEFORE_MAIN: extern "C" fn() = handle_ignored_signals;

extern "C" fn handle_ignored_signals() {
    for signal in [libc::SIGHUP, libc::SIGINT, libc::SIGQUIT, libc::SIGTERM] {
        // SAFETY: all fields of the struct may be zero.
        let mut action: libc::sigaction = unsafe { mem::zeroed() };
        // SAFETY: without a new action, the call only writes the current one to `action`.
        unsafe { libc::sigaction(signal, ptr::null(), &raw mut action) };

        if action.sa_sigaction == libc::SIG_IGN {
            let handler: extern "C" fn(c_int) = do_nothing;
            // SAFETY: an empty handler is safe at any moment.
            unsafe { libc::signal(signal, handler as libc::sighandler_t) };
        }
    }
}

extern "C" fn do_nothing(_signal: c_int) {}
