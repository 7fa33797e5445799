//! The commands that install files on a host, which must never overwrite those of another cluster.

use super::{
    setup::{contents, read, succeed},
    *,
};

/// The host `db1`, as a directory and a login shell. Its `ssh` moves `/etc` and `/var` there.
struct Host(TempDir, &'static str);

impl Host {
    /// A host on which the package is installed.
    fn new() -> Self {
        let host = Self(home(), "sh");
        for directory in ["bin", "home", "etc/rq", "var/lib/rq"] {
            fs::create_dir_all(host.0.path().join(directory)).unwrap();
        }
        for (program, original) in [("bin/sudo", "/usr/bin/env"), ("bin/systemctl", "/bin/true")] {
            std::os::unix::fs::symlink(original, host.0.path().join(program)).unwrap();
        }
        host.write("etc/rq/rqd.toml", include_str!("../../../rqd/package/rqd.toml"));
        host
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    /// Runs `rqctl` on a workstation, and returns the command that it prints for this host.
    fn command(workstation: &TempDir, line: &str) -> String {
        let outcome = succeed(workstation, line);
        let printed = outcome.stdout + &outcome.stderr;
        printed.lines().find(|line| line.contains("ssh -t db1")).unwrap().to_owned()
    }

    fn run(&self, workstation: &TempDir, command: &str) -> Outcome {
        let tools = r#"
            scp() { local to=${@: -1}; cp "${@:1:$#-1}" "$ROOT/home/${to#*:}"; }
            ssh() (cd "$ROOT/home" && PATH=$ROOT/bin:$PATH XDG_CONFIG_HOME=$SCRATCH XDG_DATA_HOME=$SCRATCH $LOGIN_SHELL -c \
                "$(sed "s, /etc/, $ROOT/etc/,g; s, /var/, $ROOT/var/,g; s, -o rq -g rq,,g" <<< "${@: -1}")")
        "#;
        let mut shell = Command::new("bash");
        shell.args(["-c", &format!("{tools}{command}")]).env("ROOT", self.0.path());
        let scratch = home();
        shell.env("LOGIN_SHELL", self.1).env("SCRATCH", scratch.path());
        shell.current_dir(workstation).output().unwrap().into()
    }

    #[track_caller]
    fn accepts(&self, workstation: &TempDir, command: &str) {
        let outcome = self.run(workstation, command);
        assert_eq!(outcome.code, Some(0), "{command}: {outcome:?}");
        assert!(contents(&self.0.path().join("home")).is_empty());
    }

    /// Checks that a command fails with `reason` and leaves the host as it was. Returns the
    /// message.
    #[track_caller]
    fn refuses(&self, workstation: &TempDir, command: &str, reason: &str) -> String {
        let before = contents(self.0.path());
        let outcome = self.run(workstation, command);
        assert!(
            outcome.code == Some(1) && outcome.stderr.contains(reason),
            "{command}: {outcome:?}"
        );
        assert!(contents(self.0.path()) == before, "{command} changed a file");
        outcome.stderr
    }
}

#[test]
fn printed_commands_install_only_over_their_own_cluster() {
    for flags in ["", " --instance", " --apps --archive /var/archive --encrypt"] {
        let host = Host::new();
        let [own, other] = [home(), home()];
        let init = format!("init db1 --name shop{flags}");
        let install = Host::command(&own, &init);
        host.accepts(&own, &install);

        let replace = Host::command(&other, &init);
        let refusal = host.refuses(&other, &replace, "--instance");
        for change in ["tls renew --dir shop", "user add ada --generate --file shop/users.json"] {
            host.refuses(&other, &Host::command(&other, change), "another cluster");
            host.accepts(&own, &Host::command(&own, change));
        }
        succeed(&own, "tls create-ca --dir new");
        for name in ["ca.pem", "ca.key"] {
            fs::write(own.path().join("shop").join(name), read(&own, &format!("new/{name}")))
                .unwrap();
        }
        let renewal = succeed(&own, "tls renew --dir shop --new-key").stdout;
        assert!(renewal.contains("restart or reload"), "{renewal}");
        host.accepts(&own, renewal.lines().last().unwrap());
        host.accepts(&own, &install);

        // The first cluster is lost, and its operator follows the advice.
        for file in refusal.lines().filter_map(|line| line.strip_prefix("   ")) {
            fs::remove_file(file).unwrap();
        }
        host.accepts(&other, &replace);
    }
}

#[test]
fn printed_commands_do_not_depend_on_the_login_shell() {
    let [own, other] = [home(), home()];
    let [install, replace] = [&own, &other].map(|it| Host::command(it, "init db1"));
    let [renewal, foreign] = [&own, &other].map(|it| Host::command(it, "tls renew --dir prod"));
    for command in [&install, &renewal] {
        assert!(command.contains("ssh -t db1 'sh -c '"), "{command}");
    }

    let is_installed = |shell: &&str| Command::new(shell).arg("--version").output().is_ok();
    for shell in ["bash", "fish", "tcsh", "zsh"].into_iter().filter(is_installed) {
        let host = Host(Host::new().0, shell);
        host.accepts(&own, &install);
        host.refuses(&other, &replace, "another cluster");
        host.refuses(&other, &foreign, "another cluster");
        host.accepts(&own, &renewal);

        let words = [r"ESCAPE '\'", r"a\\b\n", r"end\"];
        let print = format!("printf %s {}", rq_text::command_line(&words));
        let printed = host.run(&own, &rq_text::command_line(&["ssh", "db1", &print]));
        assert_eq!(printed.stdout, words.concat(), "{shell}");
    }
}

#[test]
fn a_renewal_leaves_the_files_in_the_home_directory_alone() {
    let host = Host::new();
    let workstation = home();
    host.accepts(&workstation, &Host::command(&workstation, "init db1"));
    host.write("home/node.pem", "another cluster's");

    let renewal = Host::command(&workstation, "tls renew --dir prod");
    assert_eq!(host.run(&workstation, &renewal).code, Some(0));
    assert_eq!(read(&host.0, "etc/rq/node.pem"), read(&workstation, "prod/db1/node.pem"));
    assert_eq!(read(&host.0, "home/node.pem"), "another cluster's");
}

#[test]
fn a_cluster_that_init_has_not_written_is_protected_too() {
    let workstation = home();
    let install = Host::command(&workstation, "init db1");
    for (name, text) in [
        ("etc/rq/rqd.toml", "data-dir = \"/var/lib/rq\"\nfk = true\n"),
        ("etc/rq/rqd.toml", "data-dir = \"/srv/rq\"\n"),
        ("etc/rq/users.json", "[]"),
        ("var/lib/rq/db.sqlite", ""),
    ] {
        let host = Host::new();
        host.write(name, text);
        host.refuses(&workstation, &install, name.trim_end_matches("db.sqlite"));

        // The advice for a host that has kept this cluster's data.
        host.write("etc/rq/cluster.secret", &read(&workstation, "prod/cluster.secret"));
        host.accepts(&workstation, &install);
    }
}

#[test]
fn a_host_refuses_taken_ports_and_the_copy_of_an_earlier_attempt() {
    let host = Host::new();
    let [first, second] = [home(), home()];
    let blog = Host::command(&first, "init db1 --name blog --instance");
    let wiki = Host::command(&second, "init db1 --name wiki --instance");
    host.run(&second, wiki.split_once(" && ").unwrap().0);
    assert!(host.run(&first, &blog).stderr.contains("repeat the command"));
    host.accepts(&first, &blog);
    assert_eq!(read(&host.0, "etc/rq/blog/node.key"), read(&first, "blog/db1/node.key"));

    host.refuses(&second, &wiki, "already has the address :4011");
    host.accepts(&second, &Host::command(&second, "init db1 --name chat --instance"));
}

#[test]
fn a_rotated_secret_does_not_disown_the_host() {
    let workstation = home();
    let install = Host::command(&workstation, "init db1");
    let renewal = Host::command(&workstation, "tls renew --dir prod");
    for secret in ["cluster.secret", "node.password"] {
        let host = Host::new();
        host.accepts(&workstation, &install);
        host.write(&format!("etc/rq/{secret}"), "rotated only on the host\n");
        host.accepts(&workstation, &renewal);
    }

    // The new password of the nodes is not on the host yet.
    let host = Host::new();
    host.accepts(&workstation, &install);
    let change = Host::command(&workstation, "user passwd node --generate --file prod/users.json");
    host.write("etc/rq/cluster.secret", "rotated only on the host\n");
    host.refuses(&workstation, &change, "update its copies");
    fs::write(workstation.path().join("prod/db1/cluster.secret"), "rotated only on the host\n")
        .unwrap();
    let change = Host::command(&workstation, "user passwd node --generate --file prod/users.json");
    host.accepts(&workstation, &change);
}

#[test]
fn runbooks_move_data_aside_again_and_keep_the_earlier_files() {
    let workstation = home();
    for runbook in ["lost-node", "lost-quorum", "two-clusters", "damaged-file"] {
        let page = succeed(&workstation, &format!("runbook {runbook}")).stdout;
        let line = page.lines().find(|line| line.contains("-exec mv")).unwrap();
        let script = line.split('\'').nth(1).unwrap();

        let host = Host::new();
        for incident in ["first", "second"] {
            host.write("var/lib/rq/db.sqlite", incident);
            host.accepts(&workstation, &format!("ssh -t db1 '{script}'"));
            assert!(contents(&host.0.path().join("var/lib/rq")).is_empty(), "{runbook}");
        }
        let directories = fs::read_dir(host.0.path().join("var/lib")).unwrap().flatten();
        let mut kept: Vec<_> = directories
            .filter_map(|directory| fs::read_to_string(directory.path().join("db.sqlite")).ok())
            .collect();
        kept.sort();
        assert_eq!(kept, ["first", "second"], "{runbook}");
    }
}
