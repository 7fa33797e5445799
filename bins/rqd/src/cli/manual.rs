//! The texts that follow the flags in the man page.

/// Headings, and texts whose lines stay as they are.
pub const MAN_SECTIONS: [(&str, &str); 5] = [
    (
        "EXAMPLES",
        "\
A node for this machine alone, on ports 4001 (HTTP) and 4002 (other nodes):
  rqd /var/lib/rq

One that others reach, with users:
  rqd -node-id 1 -http-addr db1:4001 -raft-addr db1:4002 -auth users.json /var/lib/rq

One that joins it, in the name of a user who has the permission join:
  rqd -node-id 2 -http-addr db2:4001 -raft-addr db2:4002 -join db1:4002 -join-as admin -auth users.json /var/lib/rq",
    ),
    (
        "FILES",
        "\
In the data directory, which belongs to one process:
  db.sqlite   the database; other programs may read it, never write to it
  db.sqlite-wal, db.sqlite-shm
              belong to it; a copy without them lacks the newest changes
  raft/       the log; peers.json there brings a cluster back that has lost its quorum
  node.json   the name of the node and its cluster
  node.lock   the process that uses the directory
  incoming/   databases that are being loaded
  scratch/    temporary files, emptied at start

Files of users, secrets and certificates are read again when they change.",
    ),
    (
        "SIGNALS",
        "\
TERM, INT   hand leadership over, finish running requests for a few seconds, exit;
            a second one ends the process at once
HUP         nothing, as files are read again by themselves; if the terminal is closed, as TERM
KILL        loses nothing that was acknowledged",
    ),
    (
        "EXIT STATUS",
        "\
0   stopped by TERM or INT; after -version, -h and -inspect
1   flags that do not go together, a failure at start or later, or a second signal
2   an unknown flag, a value of the wrong kind, or an error in the program itself",
    ),
    (
        "SEE ALSO",
        "\
rqctl(1), the operator's tool: rqctl manual has a page for each topic, rqctl runbook what to do when something has happened
rqsh(1), the SQL shell",
    ),
];
