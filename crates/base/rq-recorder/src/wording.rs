//! Describes records in words, for reports and for the log. No sentence contains a time of day,
//! because only the program that shows it knows the reader's time zone.

use rq_health::{ImpairmentKind, jobs::JOBS};
use rq_text::counted;

use crate::{
    Blocker, Cause, Condition, Ending, Event, GapReason, Membership, Names, SchemaAction, Task,
    TimedEvent, Wait,
};

/// Formats a duration with a unit that suits its size.
pub fn duration(milliseconds: i64) -> String {
    let seconds = milliseconds as f64 / 1000.0;
    match seconds {
        ..100.0 => format!("{seconds:.1} s"),
        100.0..6000.0 => format!("{:.0} min", seconds / 60.0),
        6000.0..172_800.0 => format!("{:.1} h", seconds / 3600.0),
        _ => format!("{:.1} days", seconds / 86_400.0),
    }
}

/// Says in one sentence what writes have waited for.
pub fn wait(wait: &Wait, names: &Names) -> String {
    let blocker = match wait.blocker {
        Blocker::Transaction => "a transaction",
        Blocker::Mount => "a mount",
        Blocker::Hold => "a restore or load",
        Blocker::LongWrite => "a long write",
        Blocker::Disk => "the leader's disk",
    };
    format!("writes waited up to {} for {blocker}{}", duration(wait.waited_ms), of_user(names))
}

/// Says what the blocker of a wait did, how it ended, and which statements it ran.
pub fn wait_details(wait: &Wait, names: &Names) -> Vec<String> {
    let held = duration(wait.held_ms);
    let activity = match wait.blocker {
        Blocker::Transaction | Blocker::Mount => {
            format!(
                "it held the write lock for {held}, of which it was idle for {}",
                duration(wait.idle_ms)
            )
        }
        Blocker::Hold | Blocker::LongWrite => format!("it ran for {held}"),
        Blocker::Disk => format!("the disk delayed a write, which took {held}"),
    };
    let ending = match wait.ending {
        Ending::Committed => ", and then committed",
        Ending::Released => "",
        Ending::IdleLimit => ", and then lost the lock for being idle",
        Ending::HoldLimit => ", and was then aborted at -limit-lock-hold",
        Ending::Aborted => ", and was then aborted by an operator",
    };

    let mut details = vec![
        format!("{activity}{ending}"),
        format!("at least {} waited", counted(wait.writes, "write")),
    ];
    let first_label = if names.last_statement.is_some() { "first statement" } else { "statement" };
    details.extend(names.statement.iter().map(|sql| format!("{first_label}: {sql}")));
    details.extend(names.last_statement.iter().map(|sql| format!("last statement: {sql}")));
    details
}

/// Describes an event of a node; `None` for those that a report shows in another way.
pub fn event(node: &str, timed: &TimedEvent) -> Option<String> {
    let names = &timed.names;
    Some(match &timed.event {
        Event::Start { version } => format!("{node} started, with version {version}"),
        Event::Stop { is_failure: false } => format!("{node} shut down"),
        Event::Stop { is_failure: true } => format!("{node} shut down because of an error"),
        Event::Pause { duration_ms } => {
            format!("the process of {node} did not run for {}", duration(*duration_ms))
        }
        Event::ClockStep { step_ms } => {
            let direction = if *step_ms < 0 { "back" } else { "forward" };
            format!(
                "the clock of {node} was set {direction} by {}",
                duration(step_ms.saturating_abs())
            )
        }
        Event::Succession { cause, .. } if cause.is_symptom() => {
            format!(
                "{node} tried to start an election, because {}",
                self::cause("the leader", *cause)
            )
        }
        Event::Members(membership) => members(membership),
        Event::Task { task: Task::Load, succeeded: true } => {
            format!("a restore or load through {node} replaced the database")
        }
        Event::Task { task: Task::SnapshotSent, succeeded: true } => {
            format!("{node} sent a snapshot to another member")
        }
        Event::Task { task: failed, succeeded: false } => {
            format!("a {} failed on {node}", task(*failed))
        }
        Event::SchemaChange { index, action, object_type, .. } => {
            schema_change(*index, *action, object_type, names)
        }
        Event::SlowStatement { duration_ms } => {
            let sql = names.statement.as_ref().map(|sql| format!(": {sql}")).unwrap_or_default();
            format!("a statement{} took {} on {node}{sql}", of_user(names), duration(*duration_ms))
        }
        Event::WritesWaited(waited) => wait(waited, names),
        Event::Omitted { .. } => format!("{node} had more events than it records"),
        Event::Leader { .. }
        | Event::Succession { .. }
        | Event::Task { .. }
        | Event::Begin { .. }
        | Event::End { .. } => return None,
    })
}

fn schema_change(index: u64, action: SchemaAction, object_type: &str, names: &Names) -> String {
    let verb = match action {
        SchemaAction::Created => "created",
        SchemaAction::Altered => "altered",
        SchemaAction::Dropped => "dropped",
    };
    let object = match (&names.object, &names.table) {
        (Some(object), Some(table)) if object != table => {
            format!("the {object_type} {object} of {table}")
        }
        (Some(object), _) => format!("the {object_type} {object}"),
        (None, _) if object_type == "index" => "an index".to_owned(),
        (None, _) => format!("a {object_type}"),
    };
    format!("entry {index}{} {verb} {object}", of_user(names))
}

fn members(membership: &Membership) -> String {
    let Membership { voters, replicas, drained, .. } = membership;
    let groups = [("voters", voters), ("non-voters", replicas), ("drained", drained)];
    let groups = groups.iter().filter(|(_, ids)| !ids.is_empty());
    let groups: Vec<_> = groups.map(|(name, ids)| format!("{name} {}", ids.join(", "))).collect();
    format!("the membership changed: {}", groups.join("; "))
}

fn of_user(names: &Names) -> String {
    names.user.as_ref().map(|user| format!(" of user {user}")).unwrap_or_default()
}

pub(crate) fn task(task: Task) -> &'static str {
    match task {
        Task::Backup => "backup",
        Task::RestoreTest => "restore test",
        Task::Load => "load",
        Task::SnapshotSent => "snapshot transfer",
    }
}

/// Describes why a leader was replaced, as a clause after "because".
pub(crate) fn cause(leader: &str, cause: Cause) -> String {
    match cause {
        Cause::DiskStalled => format!("the disk of {leader} stalled"),
        Cause::Unwritable => format!("{leader} could not store or apply entries"),
        Cause::Diverged => format!("the database of {leader} had diverged"),
        Cause::OtherSqlite => format!("most voters ran another version of SQLite than {leader}"),
        Cause::LowOnSpace => format!("the disk of {leader} was full"),
        Cause::LowOnHostingSpace => format!("{leader} had little space for hosted directories"),
        Cause::Drained => format!("{leader} was drained"),
        Cause::Priority => format!("{leader} had a lower priority"),
        Cause::Requested => format!("{leader} was asked to step down or to stop"),
        Cause::LeaderExited => format!("{leader} had exited or stepped down"),
        Cause::LeaderSilent => format!("{leader} sent no heartbeats"),
        Cause::CutOff => format!("{leader} could not reach a majority of the voters"),
    }
}

pub(crate) fn condition(node: &str, condition: &Condition) -> String {
    let subject = |name: &str| {
        JOBS.iter().find(|job| job.name == name).map_or(name, |job| job.subject).to_owned()
    };
    match condition {
        Condition::Impaired { kind } => format!("{node} {}", impairment(*kind)),
        Condition::DiskStalled => format!("the disk of {node} completed no write to the log"),
        Condition::WriteWaitsForDisk => {
            format!("the disk of {node} stalled while a write was applied")
        }
        Condition::MemberFull { member } => {
            format!("{node} refused writes, because the disk of {member} was full")
        }
        Condition::NoLeader => format!("{node} knew no leader"),
        Condition::LinkBroken { member } => format!("{node} could not reach {member}"),
        Condition::MemberStopped { member } => {
            format!("{node} could not reach {member}, which had shut down")
        }
        Condition::ClockSkew { member } => {
            format!("the clocks of {node} and {member} differed by more than a second")
        }
        Condition::JobFailing { job } => format!("{} was failing on {node}", subject(job)),
        Condition::JobStalled { job } => format!("{} was stalled on {node}", subject(job)),
    }
}

fn impairment(kind: ImpairmentKind) -> &'static str {
    match kind {
        ImpairmentKind::DiskFull => "had a full disk (below -limit-free-space)",
        ImpairmentKind::LogWaits => "had no disk space for its log",
        ImpairmentKind::LogHangs => "was out of service because of its stalled disk",
        ImpairmentKind::ApplyStalled => "could not apply an entry",
        ImpairmentKind::SlowEntry => "took a long time to apply one write",
        ImpairmentKind::Overloaded => "was overloaded",
        ImpairmentKind::LogGrows => "could not purge its log",
        ImpairmentKind::Removed => "had been removed from the cluster",
        ImpairmentKind::SettingsDiffer => "had other settings than the leader",
        ImpairmentKind::Excluded => "had excluded itself from the cluster",
        ImpairmentKind::Stopped => "had stopped working",
        ImpairmentKind::Diverged => "had a database that differed from those of other voters",
        ImpairmentKind::WalHeld => "could not reset its WAL, which another program was reading",
        ImpairmentKind::Damaged => "had a damaged database",
        ImpairmentKind::PossibleDamage => "had skipped an entry, and may have been damaged",
        ImpairmentKind::Upgrading => "was waiting for an upgrade to complete",
        ImpairmentKind::AwaitsCluster => "was waiting to join its cluster",
        ImpairmentKind::StoreFailing
        | ImpairmentKind::ArchiveDamaged
        | ImpairmentKind::RolledBack
        | ImpairmentKind::Unknown => "was impaired",
    }
}

pub(crate) fn gap(node: &str, reason: GapReason) -> String {
    let reason = match reason {
        GapReason::BeforeRecords => "they do not go back that far",
        GapReason::Stopped => "it was shut down",
        GapReason::AbruptEnd | GapReason::HostRestart => "it had ended abruptly",
        GapReason::NoStop => "they end without a shutdown",
        GapReason::Unrecorded => "it ran without leaving any, as an earlier release does",
        GapReason::AfterCopy => "the bundle was made before",
        GapReason::Lost => "they were not written, not readable or removed",
    };
    format!("{node} has no records: {reason}")
}
