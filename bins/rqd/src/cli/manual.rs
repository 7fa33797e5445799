//! The sections that follow the flags in the man page.

/// Headings and their text, whose line breaks are preserved.
pub const MAN_SECTIONS: [(&str, &str); 6] = [
    (
        "EXAMPLES",
        "\
A single node on localhost, on ports 4001 (HTTP) and 4002 (Raft):
  rqd /var/lib/rq

A node with a configuration file, such as one from rqctl init; see rqctl manual configuration:
  rqd -config /etc/rq/rqd.toml

A node that other machines can reach, with authentication:
  rqd -node-id 1 -http-addr db1:4001 -raft-addr db1:4002 -auth users.json -cluster-secret-file secret /var/lib/rq

A node that joins it as a user with the join permission:
  rqd -node-id 2 -http-addr db2:4001 -raft-addr db2:4002 -join db1:4002 -join-as admin -auth users.json -cluster-secret-file secret /var/lib/rq",
    ),
    (
        "ENVIRONMENT",
        "\
RQ_ALLOW_OPEN_RAFT=true
    accept and call peers with or without the cluster secret, while a cluster adopts one; see rqctl manual security
RQ_REQUIRE_AUTH=true
    refuse to serve a network without -auth or -http-verify-client; the container image sets this
RQ_ALLOW_ANONYMOUS=true
    start despite RQ_REQUIRE_AUTH, and give full access to anyone who can reach the node
RQ_HTTP_ALLOW_HOST=NAMES
    more names for -http-allow-host
RQ_DETERMINISTIC_FUNCTIONS=NAMES
    more names for -deterministic-functions
RQ_ARCHIVE_GIVE_UP=POINT
    confirm that -archive-at gives up an earlier rebuild, whose newest restore point this is
RQ_ARCHIVE_POLL=DURATION
    how often the owner of an archive looks for a challenge, from 200ms to 1h; the default is 3s",
    ),
    (
        "FILES",
        "\
In the data directory, which only one process may use:
  db.sqlite   the database; other programs may read it, but must not write to it
  db.sqlite-wal, db.sqlite-shm
              its WAL; a copy without these files lacks the latest changes
  raft/       the Raft log; a peers.json placed here recovers from a lost quorum
  node.json   the node ID and the cluster ID
  node.lock   identifies the process that uses the directory
  incoming/   databases that are being loaded
  scratch/    temporary files, deleted at start

The files of users, secrets and certificates are reloaded when they change.",
    ),
    (
        "SIGNALS",
        "\
TERM, INT   transfer leadership, give running requests a few seconds to finish, exit;
            a second signal exits immediately, except a TERM repeated within a second
HUP         ignored, because files are reloaded automatically; on a terminal, same as TERM
KILL        loses no acknowledged write",
    ),
    (
        "EXIT STATUS",
        "\
0   stopped by TERM or INT; after -version, -h, -inspect, -print-config and a successful -check
1   conflicting flags, a failure at start or later, or a second signal
2   an unknown flag, an invalid value or configuration file, or an internal error",
    ),
    (
        "SEE ALSO",
        "\
rqctl(1), the administration tool: rqctl manual has a page for each topic, rqctl runbook the procedures for incidents
rqsh(1), the SQL shell",
    ),
];
