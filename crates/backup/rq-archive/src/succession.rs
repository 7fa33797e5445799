//! The writes by which an archive passes to a rebuilt cluster, and the records of earlier successions.
//!
//! | file | says |
//! |---|---|
//! | `rq/rebuilds.json` | the recovery targets of past rebuilds |
//! | `rq/restored.json` | which cluster an operator has restored from the archive, so that it can continue it |
//! | `rq/claims/CLUSTER.json` | that release 0.12.0 has rebuilt this cluster, which has not taken the archive over yet |
//!
//! They are separate from the head, because older releases drop the fields that they do not know when they rewrite it.

use jiff::Timestamp;
use rq_blob::Version;
use serde::{Deserialize, Serialize};

use crate::{
    Archive, Catalog, Error, Head,
    archive::json,
    head::HEAD,
    ownership::note::{Heartbeat, NOTE, Note},
};

const REBUILDS: &str = "rq/rebuilds.json";
const RESTORED: &str = "rq/restored.json";

/// The traces that an owner of release 0.12.0 leaves. No value ever returns, so a difference from an
/// earlier reading proves that the owner has run since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OwnerActivity {
    claimed: Timestamp,
    /// The txid of the newest point.
    pub(crate) txid: u64,
    heartbeat: Option<Heartbeat>,
}

/// The content of a file in `rq/claims`.
#[derive(Deserialize)]
pub(crate) struct ClaimFile {
    /// The txid of the restored point.
    pub(crate) restored_from: u64,
    /// The recovery target as the operator wrote it, if there was one.
    pub(crate) target: Option<String>,
    /// The activity before the archive was listed for the restore; `None` if it had no head.
    pub(crate) activity: Option<OwnerActivity>,
}

/// The content of [`REBUILDS`].
#[derive(Default, Serialize, Deserialize)]
struct PastRebuilds {
    targets: Vec<String>,
}

/// Records that the database of a cluster was replaced by a restore point.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Restoration {
    /// The txid of the point.
    pub txid: u64,
    /// The ID of the cluster.
    pub cluster: String,
    /// An entry of that cluster's log that follows the restore.
    pub index: u64,
}

fn claim_name(owner: &str) -> String {
    format!("rq/claims/{}.json", owner.trim_start_matches("cluster "))
}

impl Archive {
    /// Changes the head, so that its writer confirms no further upload. An announced stop stays valid.
    pub(crate) fn fence(&self, head: &Head, version: Option<&Version>) -> Result<Version, Error> {
        self.swap(HEAD, version, &Head { fenced: Some(Timestamp::now()), ..head.clone() })
    }

    /// The txid of the newest point. A busy writer adds files without changing the head.
    pub(crate) fn newest_txid(&self, head: &Head) -> Result<u64, Error> {
        let later = self.list_level(head.layout, 0, head.txid + 1)?;
        Ok(later.iter().map(|file| file.max).fold(head.txid, u64::max))
    }

    pub(crate) fn activity_at(&self, head: &Head) -> Result<OwnerActivity, Error> {
        let txid = if head.continues { self.newest_txid(head)? } else { head.txid };
        let heartbeat = match Note::decode(self.store.get(NOTE)?.as_ref()) {
            Some(Note::Heartbeat(heartbeat)) => Some(heartbeat),
            _ => None,
        };
        Ok(OwnerActivity { claimed: head.claimed, txid, heartbeat })
    }

    /// The claim that release 0.12.0 has stored for a cluster, which is named as in the head.
    pub(crate) fn claim_of(&self, owner: &str) -> Result<Option<ClaimFile>, Error> {
        Ok(self.get(&claim_name(owner))?.map(|(claim, _)| claim))
    }

    pub(crate) fn remove_claim(&self, owner: &str) -> Result<(), Error> {
        Ok(self.store.delete(&claim_name(owner))?)
    }

    /// The recovery targets with which earlier owners were restored.
    pub(crate) fn past_targets(&self) -> Result<Vec<String>, Error> {
        let past = self.get::<PastRebuilds>(REBUILDS)?;
        Ok(past.map(|(past, _)| past.targets).unwrap_or_default())
    }

    pub(crate) fn record_target(&self, target: &str) -> Result<(), Error> {
        let mut targets = self.past_targets()?;
        targets.retain(|past| past != target);
        targets.push(target.to_owned());
        Ok(self.store.put(REBUILDS, json(&PastRebuilds { targets }))?)
    }

    /// Tells a cluster that does not own the archive that it was restored from there.
    ///
    /// # Errors
    /// The store cannot be written.
    pub fn record_restoration(&self, restoration: &Restoration) -> Result<(), Error> {
        Ok(self.store.put(RESTORED, json(restoration))?)
    }

    pub(crate) fn restoration(&self) -> Result<Option<Restoration>, Error> {
        Ok(self.get(RESTORED)?.map(|(restoration, _)| restoration))
    }
}

impl Catalog {
    /// If a rebuild has made this cluster the owner, which has archived nothing yet: the txid of the point that it chose.
    pub fn unfinished_rebuild(&self, cluster: &str) -> Option<u64> {
        let head = self.head.as_ref().filter(|head| head.cluster() == Some(cluster))?;
        let fork = head.forks.last().filter(|fork| fork.base == head.base)?;
        (self.highest() < head.base).then_some(fork.from)
    }
}
