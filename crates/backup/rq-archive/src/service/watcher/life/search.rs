//! Searches all short histories of two watchers on two disks, with kills, lost disks and rollbacks.
//!
//! The content of a database is a set of commits, with one bit for each, and is its own checksum.
//! A claim and an upload are each atomic here; the tests of `upload` cover their requests.

use std::collections::HashSet;

use super::*;

const STARTS_MAX: i64 = 3;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The entry point restores a missing file, and warns of a stale one.
    Start,
    /// As with `--if-stale restore`.
    StartRestoringStale,
    /// The watcher runs beside the application, and compares the file only at its first decision.
    StartBesideApplication,
    Commit,
    Decide {
        is_vacant: bool,
    },
    Upload,
    Kill,
    LoseDisk,
    /// The first disk returns to a snapshot from the beginning.
    RollBackDisk,
}

const STEPS: [Step; 10] = [
    Step::Start,
    Step::StartRestoringStale,
    Step::StartBesideApplication,
    Step::Commit,
    Step::Decide { is_vacant: false },
    Step::Decide { is_vacant: true },
    Step::Upload,
    Step::Kill,
    Step::LoseDisk,
    Step::RollBackDisk,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Container {
    life: Life,
    /// The file as the watcher found it.
    found: FileCopy,
    /// Whether the file equaled the newest point at the start, and has not changed.
    is_one_off: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct World {
    disks: [Option<FileFacts>; 2],
    containers: [Option<Container>; 2],
    /// For each disk: the commits of the points that the warnings about its file have named.
    reported: [u64; 2],
    newest: PointFacts,
    claimant: Timestamp,
    commits: u32,
    starts: i64,
}

type Rule = fn(&Life, &FileFacts, &PointFacts, bool) -> Decision;

fn time(seconds: i64) -> Timestamp {
    Timestamp::from_second(seconds).unwrap()
}

fn first_file() -> FileFacts {
    FileFacts { checksum: Some(1), ..FileFacts::default() }
}

impl World {
    fn new() -> Self {
        let author = Some(Author { process: time(0), file: first_file().copy });
        Self {
            disks: [Some(first_file()), None],
            containers: [None; 2],
            reported: [0; 2],
            newest: PointFacts { txid: 0, checksum: 1, time: time(0), author },
            claimant: time(0),
            commits: 0,
            starts: 0,
        }
    }

    fn now(&self) -> Timestamp {
        time(self.commits.into())
    }

    fn replace_disk(&mut self, host: usize, file: Option<FileFacts>) {
        self.disks[host] = file;
        self.reported[host] = 0;
    }

    fn start(&mut self, host: usize, step: Step) {
        self.starts += 1;
        let is_beside = matches!(step, Step::StartBesideApplication) && self.disks[host].is_some();
        if matches!(step, Step::StartRestoringStale)
            && self.disks[host].is_some_and(|file| file.is_stale(&self.newest))
        {
            self.replace_disk(host, None);
        }
        let copy = FileCopy {
            inode: self.starts.cast_unsigned(),
            created: Some(self.now()),
            modified: self.now(),
            ..FileCopy::default()
        };
        let checksum = Some(self.newest.checksum);
        let file =
            *self.disks[host].get_or_insert(FileFacts { copy, checksum, ancestor: checksum });
        let baseline = (!is_beside).then(|| Baseline::at_start(&file, &self.newest));
        if !is_beside && file.is_stale(&self.newest) {
            self.reported[host] |= self.newest.checksum;
        }
        self.containers[host] = Some(Container {
            life: Life::new(time(self.starts), baseline),
            found: file.copy,
            is_one_off: !is_beside && file.equals(&self.newest),
        });
    }

    fn step(&mut self, host: usize, step: Step, rule: Rule) -> Result<(), &'static str> {
        let now = self.now();
        let (Some(container), Some(file)) = (&mut self.containers[host], &mut self.disks[host])
        else {
            match step {
                Step::Start | Step::StartRestoringStale | Step::StartBesideApplication => {
                    self.start(host, step);
                }
                Step::LoseDisk => self.replace_disk(host, None),
                Step::RollBackDisk if host == 0 => self.replace_disk(host, Some(first_file())),
                _ => {}
            }
            return Ok(());
        };
        let (life, content) = (&mut container.life, file.checksum.unwrap());
        match (step, life.phase()) {
            (Step::Kill, _) => {
                // The documented limit: a commit hides a rollback that no watcher has seen yet.
                let author = self.newest.author.unwrap().file;
                if !life.is_compared()
                    && file.copy.continues(&author)
                    && !container.found.continues(&author)
                {
                    self.reported[host] |= self.newest.checksum;
                }
                self.containers[host] = None;
            }
            (Step::Commit, _) => {
                self.commits += 1;
                file.checksum = Some(content | 1 << self.commits);
                file.copy.modified = time(self.commits.into());
                container.is_one_off = false;
            }
            (Step::Decide { is_vacant }, Phase::Unclaimed | Phase::Standby | Phase::Displaced) => {
                let copy = if life.is_compared() { file.copy } else { container.found };
                let baseline = Baseline::new(file, &self.newest);
                let decision = rule(life, &FileFacts { copy, ..*file }, &self.newest, is_vacant);
                if decision == Decision::Supersede {
                    self.reported[host] |= self.newest.checksum;
                }
                life.apply(match decision {
                    Decision::StandBy => {
                        Event::StoodBy(file.equals(&self.newest).then_some(baseline))
                    }
                    Decision::Wait => Event::Waited,
                    Decision::Claim | Decision::Supersede => {
                        self.claimant = life.process;
                        Event::Claimed(baseline)
                    }
                });
            }
            (Step::Upload, Phase::Writing) if self.claimant != life.process => {
                life.apply(Event::ClaimLost);
            }
            (Step::Upload, Phase::Writing) if content != self.newest.checksum => {
                if container.is_one_off {
                    return Err("a container that has written nothing has added a point");
                }
                if self.newest.checksum & !content & !self.reported[host] != 0 {
                    return Err("older data has silently become the newest point");
                }
                let author = Some(Author { process: life.process, file: file.copy });
                self.newest = PointFacts { txid: 0, checksum: content, time: now, author };
                life.apply(Event::Uploaded);
            }
            _ => {}
        }
        Ok(())
    }

    /// Checks that the next commit of a container is archived, if the other container is idle.
    fn check_progress(mut self, host: usize, rule: Rule) -> Result<(), &'static str> {
        if self.containers[host].is_none() {
            return Ok(());
        }
        for step in [Step::Commit, Step::Upload, Step::Decide { is_vacant: true }, Step::Upload] {
            self.step(host, step, rule)?;
        }
        if self.disks[host].unwrap().equals(&self.newest) {
            Ok(())
        } else {
            Err("the archive does not follow the container that serves")
        }
    }
}

/// Returns the number of states, or a violation with the steps that lead to it.
fn search(rule: Rule, commits_max: u32) -> Result<usize, String> {
    let mut seen = HashSet::from([World::new()]);
    let mut pending = std::collections::VecDeque::from([(World::new(), Vec::new())]);
    while let Some((world, history)) = pending.pop_front() {
        for host in 0..2 {
            world
                .check_progress(host, rule)
                .map_err(|fault| format!("{fault}: {history:?}, then commits on {host}"))?;
            for step in STEPS {
                let mut next = world;
                let history = || [&history[..], &[(host, step)]].concat();
                next.step(host, step, rule).map_err(|fault| format!("{fault}: {:?}", history()))?;
                if next != world
                    && next.commits <= commits_max
                    && next.starts <= STARTS_MAX
                    && seen.insert(next)
                {
                    pending.push_back((next, history()));
                }
            }
        }
    }
    Ok(seen.len())
}

#[test]
fn the_archive_follows_the_serving_container_and_never_goes_back_silently() {
    println!("{} states", search(Life::decide, 2).unwrap());
}

#[test]
fn tier2_the_rules_hold_in_longer_histories() {
    println!("{} states", search(Life::decide, 3).unwrap());
}

#[test]
fn the_search_finds_the_faults_of_simpler_rules() {
    let never_resumes: Rule = |life, file, point, is_vacant| {
        if life.has_uploaded { Decision::Wait } else { life.decide(file, point, is_vacant) }
    };
    let rules: [(Rule, &str); 3] = [
        (|_, _, _, _| Decision::Claim, "silently"),
        (|_, _, _, _| Decision::Supersede, "has written nothing"),
        (never_resumes, "does not follow"),
    ];
    for (rule, expected) in rules {
        let fault = search(rule, 2).unwrap_err();
        assert!(fault.contains(expected), "{fault}");
    }
}

#[test]
fn a_deleted_file_does_not_come_back_to_life() {
    let mut life = Life::new(time(1), None);
    for event in [Event::Deleted, Event::Claimed(Baseline::default()), Event::ClaimLost] {
        life.apply(event);
        assert_eq!(life.phase(), Phase::Deleted);
    }
}

#[test]
fn without_an_author_the_times_decide() {
    let point = |seconds| PointFacts { txid: 1, checksum: 3, time: time(seconds), author: None };
    assert!(first_file().is_stale(&point(60)));
    assert!(!first_file().is_stale(&point(-60)));
}
