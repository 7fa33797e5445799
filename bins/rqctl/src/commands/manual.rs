//! `manual`: the pages of `man/`, one a topic. `bins/rqctl/man` is a link to them, so that they are packaged, too.

/// The pages by name. Tests run their commands verbatim.
pub const PAGES: [(&str, &str); 18] = [
    ("clusters", include_str!("../../man/clusters.md")),
    ("recovery", include_str!("../../man/recovery.md")),
    ("http-api", include_str!("../../man/http-api.md")),
    ("reading", include_str!("../../man/reading.md")),
    ("local-reads", include_str!("../../man/local-reads.md")),
    ("sql", include_str!("../../man/sql.md")),
    ("shell", include_str!("../../man/shell.md")),
    ("console", include_str!("../../man/console.md")),
    ("rows", include_str!("../../man/rows.md")),
    ("backups", include_str!("../../man/backups.md")),
    ("archive", include_str!("../../man/archive.md")),
    ("security", include_str!("../../man/security.md")),
    ("operation", include_str!("../../man/operation.md")),
    ("changes", include_str!("../../man/changes.md")),
    ("monitoring", include_str!("../../man/monitoring.md")),
    ("limits", include_str!("../../man/limits.md")),
    ("measuring", include_str!("../../man/measuring.md")),
    ("differences", include_str!("../../man/differences.md")),
];
