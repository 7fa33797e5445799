//! The guarantees of a replicated directory's file system.

mod applications;
mod files;
mod nemesis;
mod posix;
mod prefixes;
mod readme;
mod recorder;

use std::env;

use crate::{
    Suite,
    mount::{applications::need_pocketbase, libraries, need_fuse},
};

/// Defines the suite that runs a test in its own namespaces.
macro_rules! suite {
    ($module:ident::$test:ident, $need:expr) => {{
        const NAME: &str = concat!("app::", stringify!($module), "::", stringify!($test));
        Suite {
            name: NAME,
            need: $need,
            run: || crate::isolation::on_own_machine(NAME, $module::$test),
        }
    }};
}

/// The tests of this module. `RQ_TEST_APPS=all` adds those that take long to install or to run.
pub(crate) fn suites() -> Vec<Suite> {
    let mut suites = vec![
        suite!(files::every_kind_of_file_reaches_the_successor, need_fuse),
        suite!(files::local_files_last_until_another_host_runs, need_fuse),
        suite!(files::a_full_directory_can_delete_rows_and_files, need_fuse),
        suite!(files::without_a_quorum_commits_wait_and_stay_invisible, need_fuse),
        suite!(files::unsynced_and_mapped_writes_arrive, need_fuse),
        suite!(files::a_leader_failover_is_a_pause, need_fuse),
        suite!(readme::the_second_host_continues_the_count, need_fuse),
        suite!(prefixes::old_sqlite, libraries::need),
        suite!(prefixes::new_sqlite, libraries::need),
        suite!(prefixes::write_and_rename, need_fuse),
        suite!(prefixes::git, need_fuse),
        suite!(nemesis::no_commit_or_synced_file_is_lost, need_fuse),
        suite!(applications::pocketbase, need_pocketbase),
    ];
    if env::var("RQ_TEST_APPS").is_ok_and(|it| it == "all") {
        suites.extend([
            suite!(applications::gitea, applications::need_gitea),
            suite!(applications::mediawiki, applications::need_mediawiki),
            suite!(applications::chroma, || applications::need_python("chroma")),
            suite!(applications::home_assistant, || applications::need_python("home_assistant")),
            suite!(posix::pjdfstest, posix::need),
            suite!(posix::fsx, posix::need),
        ]);
    }
    suites
}
