//! Decides whether the newest backup would hide the real data. Automatic restores and `rqctl` share this rule.
//!
//! A node that restarts with an empty disk founds a new cluster, whose backups go to the same location as those of the
//! lost one. The newest backup is then an empty database, or has only the tables that an application has just created.

/// What is known of the newest backup.
#[derive(Clone, Copy, Debug, Default)]
pub struct NewestBackup<'a> {
    /// Whether the database has no tables.
    pub is_empty: bool,
    /// The ID of the backup's cluster. Automatic backups have no manifest that would name it.
    pub cluster: Option<&'a str>,
    /// Whether the operator has accepted that cluster as the successor of the one before.
    pub is_successor: bool,
}

/// What is known of another backup in the same location.
#[derive(Clone, Copy, Debug, Default)]
pub struct OtherBackup<'a> {
    /// Whether the backup is older than the newest one, and not known to be empty or damaged.
    pub has_earlier_data: bool,
    /// The ID of the backup's cluster.
    pub cluster: Option<&'a str>,
    /// Whether a node kept the backup when another cluster took over the location. Its time is only that of the copy.
    pub is_preserved: bool,
}

impl NewestBackup<'_> {
    /// The position of the backup that this one would hide, among backups that are sorted with the oldest first.
    pub fn hides(&self, others: &[OtherBackup<'_>]) -> Option<usize> {
        let preserved = others.iter().rposition(|other| other.is_preserved);
        if self.is_empty {
            return others.iter().rposition(|other| other.has_earlier_data).or(preserved);
        }
        if self.is_successor {
            return None;
        }
        let Some(own) = self.cluster else { return preserved };
        others.iter().rposition(|other| {
            other.has_earlier_data && other.cluster.is_some_and(|cluster| cluster != own)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_empty_or_unaccepted_successor_hides_data() {
        let automatic = NewestBackup::default();
        let empty = NewestBackup { is_empty: true, ..automatic };
        let named = NewestBackup { cluster: Some("new"), ..automatic };
        let accepted = NewestBackup { is_successor: true, ..named };
        let blank = OtherBackup::default();
        let own = OtherBackup { has_earlier_data: true, cluster: Some("new"), ..blank };
        let lost = OtherBackup { cluster: Some("lost"), ..own };
        let preserved = OtherBackup { is_preserved: true, ..blank };
        for (newest, others, hidden) in [
            (empty, [blank, blank], None),
            (empty, [own, blank], Some(0)),
            (empty, [blank, preserved], Some(1)),
            (automatic, [own, own], None),
            (automatic, [preserved, own], Some(0)),
            (named, [own, own], None),
            (named, [lost, own], Some(0)),
            (accepted, [lost, preserved], None),
            (NewestBackup { is_empty: true, ..accepted }, [lost, own], Some(1)),
        ] {
            assert_eq!(newest.hides(&others), hidden, "{newest:?} after {others:?}");
        }
    }
}
