//! Warns if this node's SQL settings differ from the leader's.
//!
//! These settings affect the results of SQL. The leader writes its own into each entry, so if members differ, behaviour
//! changes at a failover.

use rq_sqlite::Settings;

use crate::control::cluster::Membership;

/// Describes how a node's settings differ from the leader's; `None` if they do not.
pub(crate) fn difference(own: &Settings, leader: &Settings) -> Option<String> {
    let limit = |value: u64| if value == 0 { "unlimited".to_owned() } else { value.to_string() };
    let named = |settings: &Settings| {
        [
            ("-fk", settings.foreign_keys.to_string()),
            ("-limit-write-steps", limit(settings.budget.steps)),
            ("-limit-write-pages", limit(settings.budget.pages)),
            ("-limit-write-memory", limit(settings.budget.memory)),
        ]
    };
    let differ: Vec<String> = named(own)
        .into_iter()
        .zip(named(leader))
        .filter(|((_, own), (_, leader))| own != leader)
        .map(|((flag, own), (_, leader))| {
            format!("{flag} is {own} on this node and {leader} on the leader")
        })
        .collect();
    (!differ.is_empty()).then(|| {
        format!(
            "{}; the leader's values apply, so use the same flags on all nodes",
            differ.join(", ")
        )
    })
}

impl Membership {
    /// Compares this node's settings with the leader's, and logs once if they differ.
    pub(crate) fn compare_settings(&self, leaders: &Settings) {
        let differing = difference(&self.base.write_limits.settings(), leaders);
        if let Some(warning) = self.state.health.record_settings_mismatch(differing) {
            tracing::warn!(component = "store", "{warning}");
        }
    }
}

#[cfg(test)]
mod tests {
    use rq_sqlite::Budget;

    use super::*;

    #[test]
    fn a_difference_names_both_values() {
        let settings = |foreign_keys, steps| Settings {
            foreign_keys,
            budget: Budget { steps, pages: 7, memory: 0 },
        };
        assert_eq!(difference(&settings(true, 5), &settings(true, 5)), None);
        assert_eq!(
            difference(&settings(false, 0), &settings(true, 5)).unwrap(),
            "-fk is false on this node and true on the leader, -limit-write-steps is unlimited on this node and 5 \
             on the leader; the leader's values apply, so use the same flags on all nodes"
        );
    }
}
