//! Lists an archive, and computes which files are needed to restore each point.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use jiff::Timestamp;
use rq_blob::{UnknownData, Version};
use serde::Serialize;

use crate::{
    Archive, At, Error, File, Head,
    archive::{Layout, SNAPSHOTS},
    download::in_parallel,
    ltx::read::IndexEntry,
    timeline::is_same_timeline,
};

/// A request takes about as long as fetching this many bytes.
const REQUEST_COST: u64 = 256 << 10;

/// What an archive held when it was listed.
#[derive(Clone, Debug)]
pub struct Catalog {
    /// The archive.
    pub archive: Archive,
    /// Its head.
    pub head: Option<Head>,
    /// Its files, by their last txid.
    pub files: Vec<File>,
    /// The names of the files that were found damaged, and what is wrong with them. They are excluded from all chains.
    pub damaged: BTreeMap<String, String>,
    pub(crate) layout: Layout,
    /// Files of level 0 up to this txid may have been pruned.
    pruned: u64,
    /// The listing is complete up to this txid. Files beyond it may have been listed while others were uploaded.
    complete: u64,
    pub(crate) version: Option<Version>,
    /// The last step of the cheapest chain to each point.
    pub(crate) steps: BTreeMap<u64, Step>,
    /// The indexes of the files of the last view, which a view of a nearby point shares.
    pub(crate) indexes: BTreeMap<String, Arc<[IndexEntry]>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    /// The txid of the starting point; 0 for a snapshot.
    pub(crate) from: u64,
    /// The index of the file in [`Catalog::files`].
    pub(crate) file: usize,
    cost: u64,
}

/// A state of the database that can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Point {
    /// Its transaction ID.
    pub txid: u64,
    /// The last log entry in it, if it was written by the archive's current owner.
    pub raft_index: Option<u64>,
    /// It contains no write later than this time.
    pub time: Timestamp,
    /// The size of the database; 0 without the key for the point. Its time is then that of an upload, which is later.
    pub database_bytes: u64,
    /// The checksum of all pages; 0 if it is unknown.
    #[serde(skip)]
    pub(crate) checksum: u64,
}

/// The files needed to restore a point.
#[derive(Clone, Debug, Serialize)]
pub struct Plan {
    /// The point.
    pub point: Point,
    /// The files, in the order in which they are applied.
    pub files: Vec<File>,
    /// The next point, if the requested time lies in a gap before it.
    pub gap_until: Option<Point>,
}

impl Plan {
    /// A warning if the point may lack changes made before the requested time.
    pub fn warning(&self) -> Option<String> {
        let (point, next) = (self.point, self.gap_until?);
        let rest = match is_same_timeline(point.txid, next.txid) {
            true => "has them",
            false => "begins another timeline, so it may lack them too",
        };
        Some(format!(
            "the archive has a gap there: {point} may lack changes made before the requested time; the next restore point, {next}, {rest}"
        ))
    }

    /// The total size of the files.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.bytes).sum()
    }
}

/// Points that cannot be restored because files are missing or damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Loss {
    /// The last restorable point before the loss.
    pub after: Option<Point>,
    /// The first restorable point after the loss.
    pub before: Option<Point>,
}

impl Archive {
    /// Lists the archive.
    ///
    /// # Errors
    /// Like every read of an archive: a request fails, or a required file is damaged.
    pub fn catalog(&self) -> Result<Catalog, Error> {
        let mut catalog = self.list_once()?;
        if catalog.head.as_ref().is_some_and(|head| head.continues) {
            // The files beyond the head belong to the chain too. A listing may miss one that was uploaded meanwhile, but
            // a second listing has all up to the newest of the first.
            let newest = catalog.highest();
            if !catalog.steps.contains_key(&newest) {
                catalog = self.list_once()?;
            }
            catalog.complete = catalog.complete.max(newest);
        }
        Ok(catalog)
    }

    /// Finds other data in a location where nothing is archived.
    ///
    /// # Errors
    /// The location cannot be listed.
    pub fn find_unknown_data(&self) -> Result<Option<UnknownData>, Error> {
        match self.store.find_unknown_data()? {
            // Another node may have archived its first restore point meanwhile.
            Some(data) if self.catalog()?.highest() == 0 => Ok(Some(data)),
            _ => Ok(None),
        }
    }

    fn list_once(&self) -> Result<Catalog, Error> {
        // Read the head first, so that the listing includes every file that it refers to.
        let (head, version) = self.head()?.unzip();
        let (layout, files) = self.list(head.as_ref())?;
        Ok(Catalog { pruned: self.pruned()?, version, ..Catalog::of(self, head, layout, files) })
    }
}

impl Catalog {
    /// The catalog of these files.
    pub(crate) fn of(
        archive: &Archive,
        head: Option<Head>,
        layout: Layout,
        mut files: Vec<File>,
    ) -> Self {
        files.sort_by_key(|file| (file.max, file.level));
        let complete =
            head.as_ref().map(|head| head.txid).or(files.last().map(|file| file.max)).unwrap_or(0);
        let (damaged, pruned, version, steps, indexes) = Default::default();
        let mut this = Self {
            archive: archive.clone(),
            head,
            files,
            damaged,
            layout,
            pruned,
            complete,
            version,
            steps,
            indexes,
        };
        this.exclude([]);
        this
    }

    /// Checks that the identities decrypt the first and the last file of a plan. Planning itself needs no key.
    ///
    /// # Errors
    /// [`Error::Key`] if they do not.
    pub fn check_keys(&self, plan: &Plan) -> Result<(), Error> {
        let ends = plan.files.first().into_iter().chain(plan.files.last());
        ends.filter(|file| file.is_encrypted()).try_for_each(|file| {
            match self.archive.header(file) {
                Err(error @ Error::Key(_)) => Err(error),
                _ => Ok(()),
            }
        })
    }

    /// The highest txid that was ever used; 0 if nothing was archived.
    pub fn highest(&self) -> u64 {
        let listed = self.files.last().map_or(0, |file| file.max);
        listed.max(self.head.as_ref().map_or(0, |head| head.txid))
    }

    /// The txids of all points, ascending.
    pub fn txids(&self) -> Vec<u64> {
        self.steps.keys().copied().collect()
    }

    /// Fetches the details of these points. Skips those that turn out to be damaged.
    pub fn points(&mut self, txids: &[u64]) -> Result<Vec<Point>, Error> {
        self.skipping_damaged(|this| {
            let txids: Vec<_> = txids.iter().filter(|txid| this.steps.contains_key(txid)).collect();
            in_parallel(&txids, |txid| this.point(**txid))
        })
    }

    /// Finds a point and its files.
    ///
    /// # Errors
    /// No point is that old, or the requested one is lost. Never falls back to an older point.
    pub fn plan(&mut self, at: At) -> Result<Plan, Error> {
        self.skipping_damaged(|this| this.try_plan(at))
    }

    /// The ranges of lost points, judging by file names and [`Self::damaged`].
    pub fn losses(&mut self) -> Result<Vec<Loss>, Error> {
        self.skipping_damaged(|this| {
            this.holes().into_iter().map(|after| this.loss(after)).collect()
        })
    }

    /// Marks files as damaged, and recomputes the chains without them.
    pub(crate) fn exclude(&mut self, damaged: impl IntoIterator<Item = (String, String)>) {
        self.damaged.extend(damaged);
        self.steps = self.steps_from(0);
    }

    /// Runs `work`. Whenever it reports a damaged file, excludes that file and retries.
    pub(crate) fn skipping_damaged<T>(
        &mut self,
        mut work: impl FnMut(&Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        loop {
            match work(self) {
                Err(Error::Damaged { name, reason }) if !self.damaged.contains_key(&name) => {
                    self.exclude([(name, reason)]);
                }
                end => return end,
            }
        }
    }

    pub(crate) fn try_plan(&self, at: At) -> Result<Plan, Error> {
        let found = self.last_up_to(at)?;
        let point = (found > 0).then(|| self.point(found)).transpose()?;
        let is_exact = point.is_some_and(|point| {
            let names = [
                Some(At::Txid(found)),
                Some(At::Time(point.time)),
                point.raft_index.map(At::Index),
            ];
            names.contains(&Some(at))
        });
        if !is_exact && self.holes().contains(&found) {
            let mut causes =
                self.damaged.iter().map(|(name, why)| format!("{name} is damaged ({why})"));
            let cause = causes.next().unwrap_or_else(|| "a file is missing".to_owned());
            let loss = self.loss(found)?;
            return Err(Error::Lost {
                reason: format!("{cause}, so {loss}"),
                has_other_points: loss.after.is_some() || loss.before.is_some(),
            });
        }
        match (point, self.steps.keys().next()) {
            (Some(point), _) if matches!(at, At::Txid(_)) && !is_exact => Err(Error::NoPoint(
                format!("there is no such restore point; the last one before it is {point}"),
            )),
            (Some(point), _) => {
                if matches!(at, At::Time(_)) && !is_exact {
                    self.check_time_after(point)?;
                }
                let gap_until = if is_exact { None } else { self.end_of_gap(found, at)? };
                Ok(Plan { point, files: self.chain(&self.steps, found), gap_until })
            }
            (None, Some(oldest)) => {
                Err(Error::NoPoint(format!("the oldest restore point is {}", self.point(*oldest)?)))
            }
            (None, None) => Err(Error::Empty),
        }
    }

    /// The point after `found`, if `at` lies in a gap between the two.
    fn end_of_gap(&self, found: u64, at: At) -> Result<Option<Point>, Error> {
        let gaps = self.head.as_ref().map_or(&[][..], |head| &head.gaps);
        let Some((txid, _)) = self.steps.range(found + 1..).next().filter(|_| !gaps.is_empty())
        else {
            return Ok(None);
        };
        let next = self.point(*txid)?;
        // An index has no exact time; use that of the next point.
        let time = if let At::Time(time) = at { time } else { next.time };
        Ok(gaps.iter().any(|gap| gap.since < time && time <= gap.until).then_some(next))
    }

    /// The txid of the last point that is not beyond `at`; 0 if there is none.
    pub fn last_up_to(&self, at: At) -> Result<u64, Error> {
        let up_to = |limit| self.steps.range(..=limit).next_back().map_or(0, |(txid, _)| *txid);
        match (at, self.head.as_ref().filter(|head| head.term.is_some())) {
            (At::Latest, _) => Ok(up_to(u64::MAX)),
            (At::Txid(txid), _) | (At::Index(txid), None)
                if txid > self.highest() && self.highest() > 0 =>
            {
                Err(Error::NoPoint(format!("the archive ends at tx{}", self.highest())))
            }
            (At::Txid(txid), _) | (At::Index(txid), None) => Ok(up_to(txid)),
            (At::Index(index), Some(head))
                if head.base.saturating_add(index) > self.highest().max(head.base) =>
            {
                Err(Error::NoPoint(format!(
                    "the archive ends at entry {}, before {index}; for a time, use the form 2026-11-20T10:00Z",
                    self.highest().saturating_sub(head.base)
                )))
            }
            (At::Index(index), Some(head)) => match up_to(head.base.saturating_add(index)) {
                found if found > head.line_after || found == 0 => Ok(found),
                _ => Err(Error::NoPoint(format!(
                    "{} has no restore point up to entry {index}; select one from an earlier cluster by time, or by txid as in tx{}",
                    head.owner, head.line_after
                ))),
            },
            (At::Time(time), _) if time > Timestamp::now() => {
                Err(Error::NoPoint(format!("{time} is in the future: is the time zone right?")))
            }
            (At::Time(time), _) => {
                let (txids, mut failure) = (self.txids(), None);
                let count = txids.partition_point(|txid| {
                    failure.is_none()
                        && self
                            .point(*txid)
                            .map_err(|error| failure = Some(error))
                            .is_ok_and(|it| it.time <= time)
                });
                failure.map_or(Ok(txids[..count].last().copied().unwrap_or(0)), Err)
            }
        }
    }

    /// Fetches the details of a restorable point.
    pub(crate) fn point(&self, txid: u64) -> Result<Point, Error> {
        let file = &self.files[self.steps[&txid].file];
        let raft_index = self.head.as_ref().and_then(|head| head.index_of(txid));
        let (time, database_bytes, checksum) = match self.archive.header(file) {
            Ok(header) => (header.time, header.database_bytes(), header.checksum),
            // Of the files that end there, that of the lowest level was uploaded first.
            Err(Error::Key(_)) => {
                (self.files[self.files.partition_point(|it| it.max < txid)].stored, 0, 0)
            }
            Err(error) => return Err(error),
        };
        Ok(Point { txid, raft_index, time, database_bytes, checksum })
    }

    /// The files that lead to `target` from the point `start`, or from a snapshot if that is cheaper.
    pub(crate) fn chain_from(&self, start: u64, target: u64) -> Vec<File> {
        self.chain(&self.steps_from(start), target)
    }

    /// The newest snapshot that is not known to be damaged.
    pub(crate) fn snapshot(&self) -> Option<&File> {
        self.files
            .iter()
            .rfind(|file| file.level == SNAPSHOTS && !self.damaged.contains_key(&file.name))
    }

    fn chain(&self, steps: &BTreeMap<u64, Step>, target: u64) -> Vec<File> {
        let back = std::iter::successors(steps.get(&target), |step| steps.get(&step.from));
        let mut files: Vec<_> = back.map(|step| self.files[step.file].clone()).collect();
        files.reverse();
        files
    }

    /// Finds the cheapest chains that begin at the point `start`.
    fn steps_from(&self, start: u64) -> BTreeMap<u64, Step> {
        let mut steps = BTreeMap::<u64, Step>::new();
        for (position, file) in self.files.iter().enumerate() {
            if file.max == start || self.damaged.contains_key(&file.name) {
                continue;
            }
            // A file written by Litestream also applies to the points within it.
            let begins = file.min - 1..if self.is_inherited(file) { file.max } else { file.min };
            let at_hand =
                [0, start].into_iter().filter(|txid| begins.contains(txid)).map(|txid| (0, txid));
            let reached = steps.range(begins.clone()).map(|(txid, step)| (step.cost, *txid));
            let Some((cost, from)) = at_hand.chain(reached).min() else { continue };
            let step = Step { from, file: position, cost: cost + file.bytes + REQUEST_COST };
            if steps.get(&file.max).is_none_or(|known| step.cost < known.cost) {
                steps.insert(file.max, step);
            }
        }
        steps
    }

    fn is_inherited(&self, file: &File) -> bool {
        self.head.as_ref().is_none_or(|head| file.max <= head.inherited)
    }

    /// The txids of the points after which some are lost; 0 means the beginning of the archive.
    fn holes(&self) -> BTreeSet<u64> {
        let newest = self.complete;
        let mut expected = vec![newest];
        for file in self.files.iter().filter(|file| file.max <= newest) {
            // Litestream's pruning leaves unreachable files, which are not a loss.
            if !self.is_inherited(file) {
                expected.extend([file.min - 1, file.max]);
            } else if self.damaged.contains_key(&file.name) {
                expected.push(file.max);
            }
        }
        let lost = expected.into_iter().filter(|txid| *txid > 0 && !self.steps.contains_key(txid));
        // A file of level 2 or 3 ends where one of level 0 does. If that is missing, so may be some before it.
        let ends = self.files.chunk_by(|one, next| one.max == next.max).map(|files| &files[0]);
        let bare = ends.filter(|file| matches!(file.level, 2 | 3) && !self.is_inherited(file));
        let bare = bare.map(|file| file.max).filter(|txid| *txid > self.pruned && *txid <= newest);
        lost.chain(bare)
            .map(|txid| self.steps.range(..txid).next_back().map_or(0, |(txid, _)| *txid))
            .collect()
    }

    fn loss(&self, after: u64) -> Result<Loss, Error> {
        let before = self.steps.range(after + 1..).next().map(|(txid, _)| self.point(*txid));
        Ok(Loss {
            after: (after > 0).then(|| self.point(after)).transpose()?,
            before: before.transpose()?,
        })
    }
}

impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "tx{} of {:.3}", self.txid, self.time)
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.after, self.before) {
            (Some(after), Some(before)) => {
                write!(f, "nothing can be restored between {after} and {before}")
            }
            (Some(after), None) => write!(f, "nothing can be restored after {after}"),
            (None, Some(before)) => write!(f, "nothing can be restored before {before}"),
            (None, None) => f.write_str("nothing can be restored"),
        }
    }
}
