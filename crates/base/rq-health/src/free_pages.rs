//! The free pages of the database file, and when returning them is worth a suggestion.
//!
//! Later writes reuse free pages, so they are never a problem of the cluster.

use std::fmt;

use rq_api::status::friendly_bytes;

use crate::Cluster;

/// The free pages of a cluster's database. All members have the same pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreePages {
    /// The size of the free pages.
    pub bytes: u64,
    /// The size of all pages.
    pub database_bytes: u64,
    /// Whether the cluster supports `rqctl shrink`, which rqlite does not.
    can_shrink: bool,
}

impl FreePages {
    /// The figures of the most advanced member that reports them.
    pub fn of(cluster: &Cluster) -> Option<Self> {
        let states = cluster.members.iter().filter_map(|member| member.state.as_ref().ok());
        let reporting = states.filter(|state| state.free_page_bytes().is_some());
        let newest = reporting.max_by_key(|state| state.applied_index)?;
        Some(Self {
            bytes: newest.free_page_bytes()?,
            database_bytes: newest.database_bytes,
            can_shrink: !cluster.runs_rqlite(),
        })
    }

    /// Whether `rqctl shrink` is available, and would return much.
    pub fn is_worth_shrinking(&self) -> bool {
        self.can_shrink && rq_api::disk::is_worth_shrinking(self.bytes, self.database_bytes)
    }
}

impl fmt::Display for FreePages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (free, total) = (friendly_bytes(self.bytes), friendly_bytes(self.database_bytes));
        write!(f, "{free} of the database's {total} are free pages, which later writes reuse")
    }
}

#[cfg(test)]
mod tests {
    use rq_api::nodes::{Contact, Node};
    use serde_json::json;

    use super::*;
    use crate::{Member, MemberStatus};

    /// A member whose pages have 1,000 bytes.
    fn member(version: &str, index: u64, pages: [u64; 2]) -> Member {
        let [free, total] = pages;
        let status = json!({
            "build": { "rq": version },
            "store": {
                "raft": { "applied_index": index },
                "sqlite3": {
                    "db_size": total * 1000,
                    "mem_stats": { "page_size": 1000, "freelist_count": free },
                },
            },
        });
        let (id, address, warning) = Default::default();
        let contact = Contact::Failed { error: String::new() };
        Member {
            node: Node { id, address, is_voter: true, contact, warning },
            error_codes: None,
            state: Ok(MemberStatus::read(&status)),
        }
    }

    fn is_suggested(members: Vec<Member>) -> bool {
        FreePages::of(&Cluster { members }).unwrap().is_worth_shrinking()
    }

    #[test]
    fn a_shrink_is_suggested_only_if_it_would_return_much() {
        for (pages, expected) in [
            ([10_000, 40_000], true),
            ([10_000, 40_004], false),
            ([9_999, 10_000], false),
            ([0, 2], false),
        ] {
            assert_eq!(is_suggested(vec![member("0.12.0", 1, pages)]), expected, "{pages:?}");
        }
    }

    #[test]
    fn no_shrink_is_suggested_that_a_member_prevents_or_that_is_done() {
        let purged = [80_000, 100_000];
        for (other, expected) in [
            (member("0.11.0", 5, purged), true),
            (member("", 5, purged), false),
            (member("0.12.0", 6, [0, 20_000]), false),
        ] {
            assert_eq!(is_suggested(vec![other, member("0.12.0", 5, purged)]), expected);
        }
    }
}
