//! Keeps the requests of tests to their own servers away from the developer's HTTP proxy. Each test
//! binary that uses a mock object store includes this file, and needs no call.

#![expect(unsafe_code, reason = "changes the environment before `main` runs")]

use std::env;

/// The loader calls the functions of this section before `main`.
#[used]
#[cfg_attr(target_os = "macos", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_os = "macos"), unsafe(link_section = ".init_array"))]
static BEFORE_MAIN: extern "C" fn() = exempt_loopback;

extern "C" fn exempt_loopback() {
    let proxies = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"];
    let is_set = |name: &str| env::var_os(name).or(env::var_os(name.to_lowercase())).is_some();
    if !proxies.into_iter().any(is_set) {
        return;
    }

    let others = env::var("NO_PROXY").or_else(|_| env::var("no_proxy")).unwrap_or_default();
    let hosts = format!("localhost,127.0.0.1,127.0.0.0/8,::1,{others}");
    for name in ["NO_PROXY", "no_proxy"] {
        // SAFETY: before `main`, the process has only one thread.
        unsafe { env::set_var(name, hosts.trim_end_matches(',')) };
    }
}
