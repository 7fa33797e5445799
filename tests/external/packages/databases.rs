//! Two databases on the same hosts, set up from the guides. The runbooks are followed for the
//! instance, as `rqctl runbook` prints them, while an application writes to each database.

use std::cell::RefCell;

use rq_tests::manual;

use super::{
    application::Application,
    release,
    site::{HOSTS, Site},
};

/// The site, with the applications of the first cluster and of the instance.
struct Scene {
    prod: Application,
    blog: Application,
    site: Site,
}

pub(super) fn run() {
    let (place, _) = release("deb", ".deb");
    let scene = Scene::set_up(Site::start(&place));
    let runbooks = [
        Scene::lose_node,
        Scene::lose_quorum,
        Scene::lose_quorum_again,
        Scene::lose_cluster,
        Scene::roll_back,
        Scene::change_certificates,
    ];
    for runbook in runbooks {
        scene.site.open_terminal();
        runbook(&scene);
        scene.blog.check(&scene.site);
        scene.wait_until_well("blog");
        assert_eq!(
            scene.site.run("rqsh --profile blog -c 'SELECT text FROM notes'"),
            "text\nhello\n"
        );
        scene.check_first_cluster();
    }
    scene.do_daily_work();
}

/// The first command block of the page on databases that contains `text`.
fn from_page(text: &str) -> String {
    manual::block_with("databases", "sh", text).join("\n")
}

/// The commands that end a line of advice, with the answer to their prompts.
fn advised(printed: &str, label: &str) -> String {
    let line = printed.lines().find(|line| line.contains(label));
    let (_, commands) = line.and_then(|line| line.split_once(": rqctl ")).expect(printed);
    format!("rqctl() {{ command rqctl \"$@\" --confirm blog; }}; rqctl {commands}")
}

impl Scene {
    fn set_up(site: Site) -> Self {
        let guide = manual::block_with("production", "console", "rqctl init").remove(0);
        site.write_keys("/etc/default/rqd");
        site.copy_files(&site.run(guide.trim_start_matches("$ ")));

        // A colleague repeats the guide on another workstation.
        let printed = site.run("XDG_CONFIG_HOME=~/other rqctl init db1 db2 db3 --name wiki");
        let (has_succeeded, refusal) =
            site.attempt(printed.lines().find(|line| line.contains("scp ")).unwrap());
        assert!(!has_succeeded && refusal.contains("--instance"), "{refusal}");
        site.run("unset XDG_CONFIG_HOME; ssh db1 'test ! -e rq-init && cat /etc/rq/node.key' | cmp - prod/db1/node.key");

        let printed = site.run(&from_page("rqctl init"));
        site.write_keys("/etc/default/rqd-blog");
        for host in HOSTS {
            site.run(&format!("ssh {host} {}", from_page("MemoryMax")));
        }
        site.copy_files(&printed);
        for profile in ["prod", "blog"] {
            site.wait_for(&format!("rqctl status --profile {profile} | grep 'All is well'"));
        }
        site.start_proxy();
        let prod = Application::start(&site, "prod", 443);
        let blog = Application::start(&site, "blog", 8443);
        site.run("for name in prod blog; do rqctl backup create $name/backups/ --profile $name || exit; done");
        Self { prod, blog, site }
    }

    fn wait_until_well(&self, profile: &str) {
        let status = format!("rqctl status --profile {profile}");
        self.site.run(&format!(
            "timeout 120 sh -c 'until {status} | grep -q \"^All is well\"; do sleep 0.5; done' || ! {status}"
        ));
    }

    fn check_first_cluster(&self) {
        assert_eq!(self.prod.check(&self.site), 0);
        assert_eq!(self.prod.failures(), [""; 0]);
        self.wait_until_well("prod");
    }

    /// Follows a runbook for the instance: its commands, and its sentences on stopping and starting
    /// the applications. `perform` runs each command, and also gets the heading above it.
    fn follow(&self, runbook: &str, perform: impl Fn(&str, &str)) {
        let (has_succeeded, page) =
            self.site.attempt(&format!("rqctl runbook {runbook} --profile blog"));
        assert!(has_succeeded, "{page}");
        let mut heading = "";
        for (position, part) in page.split("```").enumerate() {
            if position % 2 == 0 {
                heading = part.lines().rfind(|line| line.starts_with('#')).unwrap_or(heading);
                self.obey(part);
            } else if let Some(script) = part.strip_prefix("sh\n") {
                script.lines().for_each(|command| perform(heading, command));
            } else {
                let commands = part.lines().filter_map(|line| line.strip_prefix("$ "));
                commands.for_each(|command| perform(heading, command));
            }
        }
    }

    /// Stops or starts the instance's application, if the text says so.
    fn obey(&self, text: &str) {
        for sentence in text.to_lowercase().replace('\n', " ").split(". ") {
            if sentence.contains("stop the applications") {
                self.blog.set_running(false);
            } else if sentence.contains("start the applications") {
                self.blog.set_running(true);
            }
        }
    }

    /// Destroys the instance's process and data on these hosts.
    fn destroy(&self, hosts: &str) {
        self.site.run(&format!(
            "for host in {hosts}; do ssh $host systemctl kill --signal=KILL rqd@blog && ssh $host systemctl stop rqd@blog || exit; done
            for host in {hosts}; do ssh $host rm -r /var/lib/rq-instances/blog || exit; done"
        ));
    }

    /// Waits until the archive has the writes so far, and returns the number of the first that it
    /// may lack.
    fn archive_writes(&self) -> usize {
        self.blog.wait_for_write();
        let position = self.blog.position();
        let printed = self.site.run(
            r#"rqctl api POST '/db/execute?archived=2m' -d '["UPDATE notes SET text = text"]' --profile blog"#,
        );
        assert!(!printed.contains("error"), "{printed}");
        position
    }

    /// Replaces a lost node, and then a running one whose data directory is a volume.
    fn lose_node(&self) {
        self.destroy("db3");
        self.follow("lost-node", |_, command| {
            if !command.contains("node drain") {
                self.site.run(command);
            }
        });
        self.site.run("ssh db3 mount --bind /var/lib/rq-instances/blog /var/lib/rq-instances/blog");
        self.follow("lost-node", |_, command| drop(self.site.run(command)));
        self.site.run("ssh db3 'ls /var/lib/rq-instances/blog.old*/db.sqlite && umount --lazy /var/lib/rq-instances/blog'");
    }

    /// Leaves only `survivor`, which lacks writes that the archive has.
    fn leave_only(&self, survivor: &str, others: &str) {
        self.site.run(&format!("ssh {survivor} systemctl stop rqd@blog"));
        self.blog.wait_for_write();
        let unarchived = self.archive_writes();
        self.destroy(others);
        self.blog.give_up(unarchived..self.blog.position());
        self.site.run(&format!("ssh {survivor} systemctl start rqd@blog"));
    }

    fn lose_quorum(&self) {
        self.leave_only("db1", "db2 db3");
        self.site.run("ssh db2 mkdir -p /var/lib/rq-instances/blog{,.old}/raft");
        self.follow("lost-quorum", |_, command| {
            if command == "rqctl status" {
                self.site.wait_for("rqctl status | grep 'archive release'");
                self.site.run("rqctl status --profile blog | grep 'Add --profile blog to these'");
                self.site.run(&advised(&self.site.run(command), "archive release"));
                return;
            }
            let printed = self.site.run(command);
            if command.contains("rqctl recover") {
                assert!(printed.contains("lacks acknowledged writes"), "{printed}");
            }
        });
    }

    /// Follows the steps that `recover run` prints, instead of the runbook.
    fn lose_quorum_again(&self) {
        self.leave_only("db2", "db1 db3");
        let steps = self.site.run(
            "ssh db2 'systemctl stop rqd@blog && sudo rqctl recover run --data-dir /var/lib/rq-instances/blog --confirm db2'",
        );
        self.site.run("set -a; . <(ssh db2 grep ^AWS_ /etc/default/rqd-blog)");
        let mut hosts = "db2";
        for line in steps.split_once("Next steps:\n").unwrap().1.lines().map(str::trim) {
            self.obey(line);
            if line.contains("On each other machine") {
                hosts = "db1 db3";
            } else if line.starts_with("sudo ") {
                self.site.run(&format!("for host in {hosts}; do ssh $host '{line}' || exit; done"));
            } else if line.starts_with("export ") {
                self.site.run(line);
            } else if line.starts_with("rqctl ") {
                self.site.wait_for(line);
            } else if line.contains(": rqctl ") {
                self.site.run(&advised(line, "").replace("DIR/", "blog/backups/"));
            }
        }
    }

    fn lose_cluster(&self) {
        let unarchived = self.archive_writes();
        self.destroy("db1 db2 db3");
        self.blog.give_up(unarchived..self.blog.position());
        self.follow("lost-cluster", |heading, command| {
            if !heading.contains("Only without an archive") {
                self.site.run(command);
            }
        });
    }

    /// Undoes a mistake, and then also restores the time before it.
    fn roll_back(&self) {
        let discarded = self.archive_writes();
        let time = self.site.run("date -u +%FT%T.%3NZ");
        self.site.run("rqsh --profile blog --confirm blog -c 'DELETE FROM notes'");
        self.archive_writes();
        let source = format!("s3://my-bucket/blog --at {}", time.trim());
        let missing = self.blog.check(&self.site);
        self.follow("roll-back", |_, command| {
            let printed = self.site.run(&command.replace("before.sqlite", &source));
            if command.contains("rqctl undo") {
                assert_eq!(self.blog.check(&self.site), missing, "the undo has lost a write");
            } else if command.contains("restore plan") {
                assert!(
                    printed.contains("(profile blog)") && printed.contains("loses "),
                    "{printed}"
                );
                self.blog.give_up(discarded..self.blog.position());
            }
        });
    }

    /// Renews the certificates and changes the CA, which no client may notice.
    fn change_certificates(&self) {
        let failures = self.blog.failures();
        let reload = RefCell::new(String::new());
        self.follow("certificates", |_, command| {
            if command.contains("haproxy") {
                reload.replace(command.to_owned());
            }
            let printed = self.site.run(command);
            if printed.contains("scp ") {
                self.site.copy_files(&printed);
                self.site.run("sleep 5");
            }
        });
        self.site.run(&reload.take());
        self.blog.wait_for_write();
        assert_eq!(self.blog.failures(), failures);
    }

    /// Runs the remaining commands of the page on databases.
    fn do_daily_work(&self) {
        let site = &self.site;
        site.open_terminal();
        let job = manual::block_with("databases", "crontab", "doctor").remove(0);
        let job = job.splitn(6, ' ').last().unwrap();
        assert_eq!(site.run(job), "");

        // The units of mounts and applications are ordered after the instance.
        site.run(
            "ssh db1 'systemctl is-active rq-nodes.target && systemctl show -p After rq-nodes.target | grep rqd@blog &&
            for unit in rq-mount@a rq-app@a; do systemctl show -p After $unit | grep rq-nodes.target || exit; done'",
        );

        // A machine of this test cannot boot again. Through the proxy, a restart may fail a write.
        self.check_first_cluster();
        self.prod.set_running(false);
        self.blog.set_running(false);
        site.run(&from_page("sudo reboot").replace("reboot", "systemctl restart rqd rqd@blog"));
        site.run(&from_page("node wait"));
        site.wait_for(&format!("test -z \"$({job})\""));
        self.prod.set_running(true);

        site.run(&from_page("disable --now"));
        site.run("! ssh db1 systemctl is-active rqd@blog && ! rqctl profile list | grep blog");
        assert!(site.run(job).contains("blog failed its check"));
        self.check_first_cluster();
    }
}
