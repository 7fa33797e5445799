//! Shell completion: the candidates that Bash is offered.

use super::*;

/// Returns the candidates at the end of a line, which is given as Bash splits it.
fn offered(home: &TempDir, line: &[&str]) -> Vec<String> {
    let script = "eval \"$(\"$0\" completion bash)\"; COMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1)); COMP_TYPE=9; \
                  _clap_complete_rqctl rqctl \"${@: -1}\" 2> /dev/null; printf '%s\\n' \"${COMPREPLY[@]}\"";
    let output = deadline::command("bash")
        .args(["-c", script, env!("CARGO_BIN_EXE_rqctl"), "rqctl"])
        .args(line)
        .env_clear()
        .env("HOME", home.path())
        .current_dir(home.path())
        .output()
        .unwrap();
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

#[test]
fn candidates_come_from_the_cluster_the_directory_and_the_profiles() {
    let home = home();
    let server = MockCluster::new(1, &[2]).start();
    let (host, port) = server.address.split_once(':').unwrap();
    let address = server.address.as_str();
    for name in ["prod", "test"] {
        assert_eq!(run(&home, &["profile", "set", name, "--host", address]).code, Some(0));
    }
    let nobody = closed_address();
    let closed = nobody.split_once(':').unwrap().1;
    for file in ["a.sqlite", "a.sqlite.manifest.json"] {
        fs::write(home.path().join(file), "").unwrap();
    }
    for (line, expected, unexpected) in [
        (&["sta"][..], &["status"][..], "node"),
        (&["--host", host, ":", port, "node", "show", ""], &["1", "2", "3"], "prod"),
        (&["--profile", "prod", "backup", "create", "--node", ""], &["1", "2", "3"], "prod"),
        (&["--profile", "=", "p"], &["prod"], "test"),
        (&["profile", "remove", ""], &["prod", "test"], "1"),
        (&["restore", "run", "a"], &["a.sqlite"], "a.sqlite.manifest.json"),
        // The cluster is unreachable, but flags are still offered.
        (&["--host", host, ":", closed, "node", "show", ""], &["--host"], "1"),
        (&["recover", ""], &["inspect", "run"], "--host"),
        (&["node", "remove", "--"], &["--host", "--force", "--help"], "1"),
        (&["status", ""], &["--watch", "--host"], "1"),
    ] {
        let found = offered(&home, line);
        for word in expected {
            assert!(found.iter().any(|found| found == word), "{line:?}: {found:?}");
        }
        assert!(!found.iter().any(|found| found == unexpected), "{line:?}: {found:?}");
    }
}

#[test]
fn fish_and_zsh_complete_node_ids() {
    let home = home();
    let server = MockCluster::new(1, &[2]).start();
    let line = ["rqctl", "--host", &server.address, "node", "remove", ""];
    for shell in ["fish", "zsh"] {
        // Call the program as these shells' scripts do.
        let mut command = program(home.path(), &[&["--"][..], &line].concat());
        command
            .env("RQCTL_COMPLETE", shell)
            .env("_CLAP_IFS", "\n")
            .env("_CLAP_COMPLETE_INDEX", "5");
        let ended = Outcome::from(command.output().unwrap());
        let names: Vec<_> = ended.stdout.lines().collect();
        assert_eq!((ended.code, names), (Some(0), vec!["1", "2", "3"]), "{shell}: {ended:?}");
    }
}

#[test]
fn each_shell_has_a_script() {
    let home = home();
    for (shell, text) in [
        ("bash", "complete -o"),
        ("elvish", "arg-completer"),
        ("fish", "complete --keep-order"),
        ("nushell", "node: string@\"nu-complete rqctl node\""),
        ("powershell", "Register-ArgumentCompleter"),
        ("zsh", "#compdef rqctl"),
    ] {
        let ended = run(&home, &["completion", shell]);
        assert_eq!(ended.code, Some(0), "{ended:?}");
        assert!(ended.stdout.contains(text), "{shell}: {}", ended.stdout);
    }
}
