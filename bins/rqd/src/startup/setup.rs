//! What `/status` shows of this node's configuration and origin, for the health verdict and `rqctl doctor`.

use std::{collections::BTreeMap, time::Duration};

use rq_archive::Tiers;
use rq_backup::BackupConfig;
use rq_health::{
    details::{self, Details, Setup},
    history::LogPosition,
};
use rq_node::Node;
use rq_text::duration::GoDuration;
use serde_json::{Value, json};

use crate::config::{Config, Forming, Limits};

/// Returns the `settings` that must agree among the voters, the flags of the `setup` that are in use, and the clusters that
/// this node was `recovered_from`. The settings that affect SQL are compared through the log instead.
/// Also logs the problems among them.
pub(super) fn describe(config: &Config, backups: Option<&BackupConfig>, node: &Node) -> Details {
    let retention_problems = super::backups::retention_problems(config, backups);
    for problem in &retention_problems {
        tracing::warn!("{problem}");
    }

    let archive = &config.archive;
    let duration = |time: Duration| GoDuration::from(time).to_string();
    let mut settings = BTreeMap::new();
    let mut set = |flag: &str, value: Option<String>| settings.insert(flag.to_owned(), value);
    set("check-interval", Some(duration(config.check_interval)));
    if archive.write.is_some() || config.auto_backup.is_some() {
        // Post-quantum keys have thousands of characters.
        let mut keys: Vec<_> =
            archive.recipients.keys().iter().map(|key| format!("{key:.62}")).collect();
        keys.sort();
        set("encrypt-to", Some(keys.join(",")));
    }
    if archive.write.is_some() {
        let tiers = |Tiers(times)| times.map(duration).join(",");
        set("archive-interval", Some(duration(archive.settings.interval)));
        set("archive-levels", Some(tiers(archive.settings.levels)));
        set("archive-keep", archive.settings.keep.map(tiers));
    }

    let setup = Setup {
        encrypt_to: Some(!archive.recipients.is_empty()),
        identity: Some(!archive.identities.is_empty()),
        restore_from: Some(archive.restore.is_some()),
        forming: forming(&config.cluster.forming),
        stay_compatible: config.compatible_with.map(|release| release.to_string()),
        retention_problems,
        limits: migration_limits(&config.limits).as_object().cloned(),
        adaptive_limits: adaptive_limits(&config.limits).into_iter().map(str::to_owned).collect(),
        memory_bytes: config.limits.memory,
        unknown_zone: super::zone::unknown(),
    };
    let bases =
        rq_node::recovery_bases(&config.data_directory, &node.cluster_id().unwrap_or_default());
    let positions = bases.into_iter().map(|base| LogPosition {
        cluster: base.cluster,
        index: base.index,
        term: base.term,
    });
    Details {
        settings: Some(settings),
        setup: Some(setup),
        recovered_from: Some(positions.collect()),
        ..Details::default()
    }
}

/// The flags with which the node would form a cluster again; `None` if it discovers its peers.
fn forming(forming: &Forming) -> Option<details::Forming> {
    let (join, bootstrap_expect) = match forming {
        Forming::Alone => (Vec::new(), 0),
        Forming::Join { addresses, .. } => (addresses.clone(), 0),
        Forming::Together { addresses, expect, .. } => (addresses.clone(), *expect),
        Forming::Discovered { .. } => return None,
    };
    Some(details::Forming { join, bootstrap_expect })
}

/// The values of the `-limit-*` flags that a migration can reach, which `rqctl rehearse` gives to its copy.
fn migration_limits(limits: &Limits) -> Value {
    let duration = |time: Duration| GoDuration::from(time).to_string();
    json!({
        "body-bytes": limits.body_bytes.unwrap_or_default(),
        "statements": limits.statements.unwrap_or_default(),
        "result-rows": limits.result_rows.unwrap_or_default(),
        "result-bytes": limits.result_bytes.unwrap_or_default(),
        "history-bytes": limits.history_bytes,
        "write-steps": limits.write_steps.unwrap_or_default(),
        "write-pages": limits.write_pages.unwrap_or_default(),
        "write-memory": limits.write_memory,
        "query-memory": limits.query_memory,
        "query-time": duration(limits.query_time.unwrap_or_default()),
        "request-time": duration(limits.request_time.unwrap_or_default()),
        "mount-commit": limits.transactions.mount_commit_bytes,
        "lock-idle": duration(limits.transactions.lock_idle),
        "lock-hold": duration(limits.transactions.lock_hold),
        "transaction-idle": duration(limits.transactions.idle),
    })
}

/// The names of the limits that a voter with less memory lowers.
fn adaptive_limits(limits: &Limits) -> Vec<&'static str> {
    let mut names = Vec::new();
    if !limits.explicit.request_size {
        names.push("body-bytes");
    }
    if !limits.explicit.write_memory {
        names.push("write-memory");
    }
    if !limits.explicit.mount_commit {
        names.push("mount-commit");
    }
    names
}
