//! The guarantees of a replicated directory's file system.

mod applications;
mod compose;
mod counter;
mod differential;
mod files;
mod local;
mod nemesis;
mod overlap;
mod posix;
mod prefixes;
mod reaching;
mod recorder;
mod runbooks;
mod space;
mod sqlite_files;
mod upgrade;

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

/// Defines a suite that takes long to install or to run.
macro_rules! nightly_suite {
    ($module:ident::$test:ident, $need:expr) => {
        suite!($module::$test, || crate::skipping::need_all_applications().and_then(|()| $need))
    };
}

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    let others = vec![
        suite!(files::every_kind_of_file_reaches_the_successor, need_fuse),
        suite!(files::local_files_last_until_another_host_runs, need_fuse),
        suite!(files::a_full_directory_can_delete_rows_and_files, need_fuse),
        suite!(files::without_a_quorum_commits_wait_and_stay_invisible, need_fuse),
        suite!(files::unsynced_and_mapped_writes_arrive, need_fuse),
        suite!(files::a_leader_failover_is_a_pause, need_fuse),
        suite!(files::a_listing_returns_each_lasting_name_once, need_fuse),
        suite!(files::a_clean_stop_waits_for_mapped_pages, need_fuse),
        suite!(local::errors_are_explained_and_patterns_can_be_changed, need_fuse),
        suite!(local::the_local_files_of_a_failed_run_are_kept, need_fuse),
        suite!(sqlite_files::a_wal_has_a_new_time_and_its_index_can_be_renamed, need_fuse),
        suite!(
            sqlite_files::an_encrypted_database_can_delete_rows_in_a_full_directory,
            sqlite_files::need_sqlcipher
        ),
        suite!(sqlite_files::attached_databases_can_delete_rows_in_a_full_directory, need_fuse),
        suite!(sqlite_files::a_transaction_over_attached_databases_is_never_torn, libraries::need),
        suite!(differential::random_programs_see_a_plain_directory, need_fuse),
        suite!(space::a_backup_takes_no_space_from_applications, need_fuse),
        suite!(space::a_shrink_returns_the_space_of_removed_files, need_fuse),
        suite!(space::many_databases_on_full_nodes_do_not_block_deletions, need_fuse),
        suite!(space::a_restore_explains_an_archive_that_is_not_mounted, need_fuse),
        suite!(runbooks::an_upgrade_is_undone_and_an_outage_repaired, need_fuse),
        suite!(counter::the_second_host_continues_the_count, need_fuse),
        suite!(prefixes::old_sqlite, libraries::need),
        suite!(prefixes::new_sqlite, libraries::need),
        suite!(prefixes::write_and_rename, need_fuse),
        suite!(prefixes::git, need_fuse),
        suite!(overlap::a_batch_overtakes_its_predecessor, need_fuse),
        suite!(overlap::a_batch_is_resent_after_its_successor_was_committed, need_fuse),
        suite!(nemesis::no_commit_or_synced_file_is_lost, need_fuse),
        suite!(applications::pocketbase, need_pocketbase),
        suite!(reaching::the_only_dns_server_fails_over_and_survives_a_blackout, reaching::need),
        suite!(reaching::the_proxies_of_the_manual_follow_the_application, reaching::need),
        suite!(upgrade::stored_directories_open, need_fuse),
        suite!(upgrade::the_stored_compose_project_is_exported, need_fuse),
        suite!(upgrade::the_stored_compose_project_finds_its_image, compose::need),
        suite!(upgrade::an_application_runs_throughout_a_rolling_upgrade, upgrade::need),
        suite!(applications::chroma, || applications::need_python("chroma")),
        nightly_suite!(applications::gitea, applications::need_gitea()),
        nightly_suite!(applications::mediawiki, applications::need_mediawiki()),
        nightly_suite!(applications::home_assistant, applications::need_python("home_assistant")),
        nightly_suite!(posix::pjdfstest, posix::need()),
        nightly_suite!(posix::fsx, posix::need()),
    ];
    [compose::suites(), others].concat()
}
