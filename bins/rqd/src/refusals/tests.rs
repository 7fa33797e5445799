//! Each refusal, and the nearest settings that are legitimate.

use std::ffi::OsString;

use super::*;
use crate::{cli::Variables, goflag};

/// The refusals for a line of `NAME=VALUE` variables and `-flag=value` flags, on a data directory.
fn refusals_in(directory: &Path, line: &str) -> Vec<String> {
    let (flags, variables): (Vec<_>, Vec<_>) =
        line.split_whitespace().partition(|word| word.starts_with('-'));
    let arguments = flags.into_iter().map(OsString::from).chain([directory.into()]);
    let mut cli = goflag::parse(arguments).unwrap();
    cli.variables = Variables::read(|name| {
        let value = variables.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        value.map(str::to_owned)
    });
    all(&cli)
}

/// Checks that each line gets only the refusal with that text on an empty node; an empty text means no refusal.
#[track_caller]
fn assert_refusals(rows: &[(&str, &str)]) {
    let directory = tempfile::tempdir().unwrap();
    for (line, expected) in rows {
        let refusals = refusals_in(directory.path(), line);
        assert_eq!(refusals.len(), usize::from(!expected.is_empty()), "{line}: {refusals:?}");
        assert!(refusals.concat().contains(expected), "{line}: {refusals:?}");
    }
}

#[test]
fn a_flag_that_protects_must_not_be_empty() {
    for flag in protections::FLAGS {
        assert_refusals(&[(&format!("-{flag}="), &format!("-{flag} is empty"))]);
    }
    assert_refusals(&[
        ("", ""),
        ("-auth= -auth=users.json", ""),
        ("-join= -join-as= -node-id= -http-adv-addr= -extensions-path= -disco-mode=", ""),
    ]);
}

#[test]
fn only_the_previous_release_can_stay_compatible() {
    assert_refusals(&[
        ("-stay-compatible=0.8", "only with 0.12"),
        ("-stay-compatible=true", "only with 0.12"),
        ("-stay-compatible=0.11", "first remove the flag under 0.12"),
        ("-stay-compatible=0.12", ""),
    ]);
}

#[test]
fn the_verification_of_clients_needs_a_ca() {
    assert_refusals(&[
        ("-http-cert=c -http-verify-client", "requires -http-ca-cert"),
        ("-http-cert=c -http-verify-client -http-verify-common-name=n", "requires -http-ca-cert"),
        ("-node-cert=c -node-verify-client", "requires -node-ca-cert"),
        ("-node-ca-cert=a -node-verify-client", "requires -node-cert"),
        ("-node-verify-server-name=n", "requires -node-cert"),
        ("-http-cert=c -http-verify-client -http-ca-cert=a", ""),
        ("-node-cert=c -node-verify-client -node-ca-cert=a", ""),
        ("-http-cert=c -node-cert=c -node-verify-server-name=n -node-verify-client=false", ""),
    ]);
}

#[test]
fn the_image_needs_authentication_or_its_waiver() {
    let refused = "RQ_ALLOW_ANONYMOUS=true";
    assert_refusals(&[
        ("RQ_REQUIRE_AUTH=true -http-addr=:1", refused),
        ("RQ_REQUIRE_AUTH=true -raft-addr=:2", refused),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 RQ_ALLOW_ANONYMOUS=", refused),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 RQ_ALLOW_ANONYMOUS=false", refused),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 RQ_ALLOW_OPEN_RAFT=true", refused),
        ("RQ_ALLOW_ANONYMOUS=no", "must be true or false"),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 -raft-addr=:2 RQ_ALLOW_ANONYMOUS=1", ""),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 -auth=u", ""),
        ("RQ_REQUIRE_AUTH=true -http-addr=:1 -http-verify-client -http-ca-cert=a", ""),
        ("RQ_REQUIRE_AUTH=true", ""),
        ("-http-addr=:1 -raft-addr=:2", ""),
    ]);
}

#[test]
fn authentication_of_clients_needs_a_protected_raft_port() {
    let refused = "RQ_ALLOW_OPEN_RAFT=true";
    assert_refusals(&[
        ("-auth=u -raft-addr=:2", refused),
        ("-auth=u -raft-addr=db1:2", refused),
        ("-auth=u -raft-addr=[::]:2 -node-cert=c -node-ca-cert=a", refused),
        ("-auth=u -raft-addr=0.0.0.0:2 RQ_ALLOW_ANONYMOUS=true", refused),
        ("-auth=u -raft-addr=0.0.0.0:2 RQ_ALLOW_OPEN_RAFT=0", refused),
        ("-http-verify-client -http-ca-cert=a -raft-addr=10.0.0.1:2", refused),
        ("-auth=u -http-addr=:1", ""),
        ("-auth=u -raft-addr=[::1]:2", ""),
        ("-auth=u -raft-addr=:2 -cluster-secret-file=s", ""),
        ("-auth=u -raft-addr=:2 -node-cert=c -node-ca-cert=a -node-verify-client", ""),
        ("-auth=u -raft-addr=:2 RQ_ALLOW_OPEN_RAFT=true", ""),
    ]);
}

#[test]
fn only_a_node_that_may_have_peers_is_told_of_the_three_rolls() {
    let directory = tempfile::tempdir().unwrap();
    let rolls = |flags: &str| {
        let refusals = refusals_in(directory.path(), &format!("-auth=u -raft-addr=:2 {flags}"));
        refusals.concat().matches("rqctl node roll").count()
    };
    assert_eq!([rolls(""), rolls("-join=a:2"), rolls("-disco-mode=etcd-kv")], [0, 3, 3]);

    fs::create_dir(directory.path().join("raft")).unwrap();
    fs::write(directory.path().join("node.json"), r#"{"cluster_id": "c"}"#).unwrap();
    assert_eq!(rolls(""), 3);
}

#[test]
fn an_empty_node_that_expects_peers_must_name_them() {
    assert_refusals(&[
        ("-bootstrap-expect=2", "-bootstrap-expect 2 requires -join"),
        ("-bootstrap-expect=3 -join= -disco-mode=", "-bootstrap-expect 3 requires -join"),
        ("-disco-config={}", "-disco-config requires -disco-mode"),
        ("-disco-mode= -disco-key=shop", "-disco-mode is empty"),
        ("-bootstrap-expect=1 -join=", ""),
        ("-bootstrap-expect=3 -join=a:2", ""),
        ("-bootstrap-expect=3 -disco-mode=dns -disco-config={}", ""),
        ("-disco-key=rqlite", ""),
    ]);
}
