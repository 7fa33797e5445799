//! What a node reports while the members run different versions of SQLite: its readiness, and what it waits for.

use rq_sync::lock;

use crate::{
    Impairment,
    base::observe::status::Explanation,
    control::consistency::Checks,
    replication::raft::consensus::View,
    state_machine::parking::{Obstacle, ParkedEntry},
};

impl Checks {
    /// Applies rule 5 to a node that has started. `has_caught_up` says whether it has applied all committed entries.
    pub(crate) fn may_become_ready(&self, view: &View, has_caught_up: bool) -> bool {
        let (consensus, own) = (&self.replication.consensus, self.base.environment.sqlite());
        let is_announced =
            consensus.sqlite_of(self.base.identity.raft_id).is_none_or(|it| it == own);
        if !is_announced {
            return false;
        }
        if consensus.leading_sqlite() == Some(own) {
            let is_uniform = consensus.members().iter().all(|it| it.peer.sqlite_version() == own);
            let is_handed_over = !consensus.leader_differs_from(own)
                && self.state.progress.applied().term == view.term;
            return has_caught_up && (is_uniform || is_handed_over);
        }
        has_caught_up || lock(&self.copies).last.is_some()
    }

    /// What this node waits for because of the versions of SQLite.
    pub(crate) fn upgrade_impairments(&self) -> impl Iterator<Item = Impairment> {
        let blocks_writes = self.replication.consensus.leads();
        let explanations =
            self.awaited_copy().into_iter().chain(self.awaited_upgrade().map(Explanation::new));
        explanations.map(move |Explanation { text, remedy }| Impairment::Upgrading {
            sentence: text,
            blocks_writes,
            remedy,
        })
    }

    /// Why this node has parked at an entry of another SQLite, if it has.
    pub(crate) fn awaited_copy(&self) -> Option<Explanation> {
        let ParkedEntry { index, obstacle: Obstacle::OtherSqlite(version), .. } =
            self.state.engine.parking.parked()?
        else {
            return None;
        };
        let copies = lock(&self.copies);
        let duration = copies.last.map_or_else(
            || "about 10 s per GB".to_owned(),
            |(_, took)| format!("the last took {:.1} s", took.as_secs_f64()),
        );
        let separator = if copies.status.text.is_empty() { "" } else { "; " };
        let text = format!(
            "waiting for a copy of the database ({duration}), because entry {index} was proposed under SQLite \
             {version} and this node runs {}{separator}{}",
            self.base.environment.sqlite(),
            copies.status.text
        );
        Some(Explanation { text, remedy: copies.status.remedy.clone() })
    }

    fn awaited_upgrade(&self) -> Option<String> {
        let (consensus, own) = (&self.replication.consensus, self.base.environment.sqlite());
        let leading = consensus.leading_sqlite().filter(|it| *it != own && consensus.leads())?;
        let members = consensus.members().into_iter().map(|member| member.peer);
        let names: Vec<_> =
            members.filter(|it| it.sqlite_version() == leading).map(|it| it.name).collect();
        Some(format!(
            "waiting for a leader with SQLite {leading}, until most voters run {own}: start, upgrade or remove node {}",
            names.join(" and node ")
        ))
    }
}
