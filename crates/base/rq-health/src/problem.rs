//! One finding about a cluster.

use serde::{Deserialize, Serialize};

/// A problem, and the advice for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub advice: String,
    /// The check under which `doctor` lists it.
    pub check: Check,
    /// How urgent it is.
    pub severity: Severity,
}

impl Problem {
    /// Creates a warning about the cluster's health.
    pub fn new(what: impl Into<String>, advice: impl Into<String>) -> Self {
        let (check, severity) = (Check::Health, Severity::Warning);
        Self { what: what.into(), advice: advice.into(), check, severity }
    }

    /// Sets the check and the severity.
    pub fn rated(self, check: Check, severity: Severity) -> Self {
        Self { check, severity, ..self }
    }
}

/// How urgent a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The check passed.
    Ok,
    /// Worth knowing.
    Note,
    /// A risk to fix soon.
    Warning,
    /// Data or availability is at risk now.
    Critical,
}

/// The subject of a finding, in the order of the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Check {
    /// The leader, and what each member reports.
    Health,
    /// The number of voters.
    Voters,
    /// Users and passwords.
    Auth,
    /// HTTPS, and mTLS between nodes.
    Tls,
    /// The expiry of certificates.
    Certificates,
    /// The archive, backups and restore tests.
    Backups,
    /// Free space for a backup and a load.
    Disk,
    /// Round-trip times.
    Latency,
    /// Clock skew.
    Clocks,
    /// The nodes' versions.
    Versions,
    /// Settings that must be the same on all nodes.
    Settings,
    /// Foreign keys that refer to missing tables, functions that may differ between nodes, and missing or outdated statistics.
    Schema,
}

impl Check {
    /// The name of this check.
    pub fn name(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// The names of all checks, in the order of the variants.
    pub const NAMES: &[&str] = &[
        "health",
        "voters",
        "auth",
        "tls",
        "certificates",
        "backups",
        "disk",
        "latency",
        "clocks",
        "versions",
        "settings",
        "schema",
    ];
}
