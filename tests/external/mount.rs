//! `rqctl mount` through FUSE. Each test runs in namespaces of its own, so that nothing stays mounted or running.

mod app_data;
pub(crate) mod applications;
mod exclusive;
mod failures;
mod files;
mod hosts;
pub(crate) mod libraries;
mod nemesis;
mod rehearsals;
mod safety;
mod starting;
mod supervision;
mod sweep;
mod versions;
mod waits;

use std::{
    fs::File,
    path::Path,
    process::{Command, Output},
    time::Duration,
};

use rq_tests::{Node, binaries, wait_until};
use rusqlite::Connection;

use crate::{Suite, clients::tool, isolation::in_new_machine};

/// A mount whose agent is stopped has no read lease after this long.
const READ_LEASE: Duration = Duration::from_secs(1);

/// Defines the suite that runs a test in its own namespaces.
macro_rules! suite {
    ($module:ident::$test:ident) => {
        suite!($module::$test, need_fuse)
    };
    ($module:ident::$test:ident, $need:expr) => {{
        const NAME: &str = concat!("mount::", stringify!($module), "::", stringify!($test));
        Suite {
            name: NAME,
            need: $need,
            run: || crate::isolation::on_own_machine(NAME, $module::$test),
        }
    }};
}

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![
        suite!(files::every_read_sees_every_acknowledged_write),
        suite!(files::transactions_of_every_shape_are_replicated),
        suite!(files::rejected_operations_log_their_cause),
        suite!(files::a_user_with_mount_read_only_cannot_write),
        suite!(files::checkpoints_complete_the_file_without_rejected_commits),
        suite!(files::truncating_the_wal_fails_no_transaction),
        suite!(files::a_load_or_vacuum_reaches_open_connections),
        suite!(files::a_shrink_reaches_open_connections),
        suite!(files::backups_and_the_archive_have_the_commits),
        suite!(failures::a_failover_is_a_pause),
        suite!(failures::a_stop_hides_no_commit_and_resembles_no_corruption),
        suite!(failures::a_stalled_download_moves_to_another_address),
        suite!(failures::an_agent_restart_fails_only_the_open_transaction),
        suite!(failures::a_shared_read_lock_does_not_outlast_the_lease),
        suite!(failures::a_killed_mount_serves_no_read_although_its_agent_is_busy),
        suite!(failures::without_a_cluster_only_stale_reads_continue),
        suite!(failures::a_stalled_writer_loses_the_lock),
        suite!(failures::damaged_pages_stop_no_node),
        suite!(failures::a_commit_at_the_limit_causes_no_election),
        suite!(failures::a_commit_larger_than_the_log_limit_causes_no_election),
        suite!(starting::a_damaged_cache_is_repaired),
        suite!(starting::the_cache_of_another_cluster_is_set_aside),
        suite!(starting::each_failure_names_its_remedy),
        suite!(starting::a_failed_start_leaves_the_cluster),
        suite!(starting::a_dry_run_changes_nothing),
        suite!(starting::bound_files_cannot_be_replaced),
        suite!(starting::a_local_database_never_goes_unnoticed),
        suite!(starting::the_database_alone_is_not_usable),
        suite!(starting::a_command_lives_and_dies_with_its_mount),
        suite!(starting::a_suspended_command_does_not_hang_its_mount),
        suite!(supervision::no_descendant_survives_a_killed_process),
        suite!(supervision::no_descendant_survives_the_lease_of_a_frozen_mount),
        suite!(supervision::every_descendant_can_commit_after_sigterm),
        suite!(supervision::the_command_has_the_terminal_and_gets_sigwinch),
        suite!(supervision::run_as_keeps_ambient_capabilities_and_changes_the_group),
        suite!(supervision::a_duplicate_sigterm_is_forwarded_once),
        suite!(supervision::no_local_database_appears_between_mounts),
        suite!(supervision::unmounting_does_not_wait_for_the_agent),
        suite!(supervision::a_leftover_wal_index_does_not_prevent_the_next_mount),
        suite!(supervision::the_guide_moves_an_application_off_the_cluster),
        suite!(versions::the_stored_cache_catches_up),
        suite!(versions::both_versions_work_throughout_a_rolling_upgrade, versions::need),
        suite!(versions::the_command_moves_between_versions, versions::need),
        suite!(exclusive::a_frozen_host_is_replaced_and_commits_nothing_more),
        suite!(exclusive::the_command_moves_only_when_it_must),
        suite!(applications::django_runs_on_two_mounts, applications::need_django),
        suite!(
            applications::pocketbase_fails_over_and_stays_on_the_cluster,
            applications::need_pocketbase
        ),
        suite!(applications::the_documented_shell_commands_survive_a_failover),
        suite!(nemesis::bank_transfers, nemesis::need),
        suite!(nemesis::bank_transfers_from_python),
    ]
}

/// The tests of supervision and status, for exclusive mounts and directories.
pub(crate) fn host_suites() -> Vec<Suite> {
    use hosts::{addresses, app_run, commands, mishaps, older_data, rotation, stops, verdicts};
    vec![
        suite!(app_run::the_mount_point_never_holds_files),
        suite!(app_run::a_host_needs_no_root, || need_fuse()
            .and_then(|()| crate::skipping::need_user_mounts())),
        suite!(app_run::mappings_are_synced_and_a_load_restarts_the_command),
        suite!(addresses::clients_follow_the_application_through_every_fault),
        suite!(addresses::wrong_addresses_are_rejected_or_reported),
        suite!(commands::restarts_stay_in_place_and_handovers_are_verified),
        suite!(commands::exec_has_the_directory_of_a_stopped_application),
        suite!(commands::a_grant_outlasts_the_removal_of_its_application),
        suite!(mishaps::each_ends_with_its_cause_named),
        suite!(mishaps::a_hung_file_system_ends_in_a_takeover),
        suite!(older_data::after_a_lost_quorum),
        suite!(older_data::after_old_disks_are_put_back),
        suite!(older_data::after_a_total_loss),
        suite!(rotation::the_runbooks_rotations_stop_nothing),
        suite!(stops::the_stop_command_runs_at_every_end),
        suite!(stops::a_container_is_stopped_or_cut_off),
        suite!(verdicts::every_outage_is_reported_with_a_remedy),
        suite!(verdicts::a_host_that_cannot_work_gives_way),
        suite!(verdicts::an_operator_stops_starts_and_forgets),
    ]
}

/// The tests of the rules that protect the cluster from a mount, and applications from each other.
pub(crate) fn rule_suites() -> Vec<Suite> {
    vec![
        suite!(safety::a_checkpoint_that_races_with_a_remote_commit_loses_nothing, libraries::need),
        suite!(safety::a_checkpoint_through_a_mapping_loses_nothing, libraries::need),
        suite!(safety::a_transaction_that_spills_without_a_lease_commits_whole, libraries::need),
        suite!(safety::what_was_read_from_a_rejected_write_is_never_committed),
        suite!(safety::a_copy_under_the_write_lock_is_complete_or_reported),
        suite!(safety::a_failed_commit_that_may_appear_is_logged, libraries::need),
        suite!(app_data::a_running_application_is_exported_restored_and_removed_alone),
        suite!(app_data::create_handles_mount_points_and_processes_in_containers),
        suite!(rehearsals::a_command_cannot_connect_to_the_cluster),
        suite!(rehearsals::a_command_cannot_open_a_mount_of_the_cluster),
        suite!(rehearsals::a_transaction_beyond_the_lock_limit_fails_a_rehearsal),
        suite!(rehearsals::the_runbook_rehearses_django, applications::need_django),
        suite!(rehearsals::a_large_migration_of_django_runs_as_sql, applications::need_django),
        suite!(safety::a_forked_child_writes),
        suite!(safety::ignored_attributes_are_logged),
        suite!(waits::a_waiting_checkpoint_stops_no_reader, libraries::need),
        suite!(waits::a_waiting_commit_does_not_block_the_agents_checkpoint, libraries::need),
        suite!(waits::threads_of_one_process_never_block_the_agent),
        suite!(waits::a_writer_whose_busy_handler_sleeps_gets_its_turn),
        suite!(waits::a_frozen_node_behind_a_load_balancer_is_a_pause),
        suite!(sweep::sqlite_3_9_2, libraries::need),
        suite!(sweep::system_sqlite, libraries::need),
        suite!(sweep::sqlite_3_51_2, libraries::need),
        suite!(sweep::bundled_sqlite, libraries::need),
    ]
}

pub(crate) fn need_fuse() -> Result<(), String> {
    File::options().write(true).open("/dev/fuse").map_err(|error| format!("/dev/fuse: {error}"))?;
    tool(in_new_machine().args(["sqlite3", "-version"]))
}

pub(crate) fn hosts(node: &Node) -> [String; 1] {
    [node.http_addr().to_owned()]
}

/// Opens a database as an application with a busy timeout does.
pub(crate) fn connect(path: &Path) -> Connection {
    let connection = Connection::open(path).unwrap();
    connection.busy_timeout(Duration::from_secs(30)).unwrap();
    connection
}

pub(crate) fn number(connection: &Connection, sql: &str) -> i64 {
    connection.query_row(sql, [], |row| row.get(0)).unwrap()
}

/// Runs SQL in the `sqlite3` shell, and returns its output or its error.
pub(crate) fn shell(path: &Path, sql: &str) -> Result<String, String> {
    text_of(
        &Command::new("sqlite3")
            .args(["-bail", "-cmd", ".timeout 30000"])
            .arg(path)
            .arg(sql)
            .output()
            .unwrap(),
    )
}

/// Runs `rqctl`, and returns its output, as an error if it fails.
pub(crate) fn rqctl(hosts: &[String], arguments: &[&str]) -> Result<String, String> {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new(binaries::rqctl());
    command
        .args(["--host", &hosts.join(",")])
        .args(arguments)
        .current_dir(&home)
        .env("HOME", home.path());
    text_of(&command.output().unwrap())
}

/// Repeats an `rqctl` command until it prints `text`. After an election, the leader must first hear from the mounts.
fn wait_for_output(hosts: &[String], arguments: &[&str], text: &str) {
    wait_until(&format!("rqctl {arguments:?} prints {text:?}"), || {
        rqctl(hosts, arguments).unwrap_or_else(|output| output).contains(text)
    });
}

pub(crate) fn text_of(output: &Output) -> Result<String, String> {
    let text =
        String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).trim().to_owned();
    if output.status.success() { Ok(text) } else { Err(text) }
}

#[track_caller]
pub(crate) fn assert_fails<T: std::fmt::Debug>(result: Result<T, impl ToString>, cause: &str) {
    let error = result.map_err(|error| error.to_string()).unwrap_err();
    assert!(error.contains(cause), "{error:?} does not contain {cause:?}");
}
