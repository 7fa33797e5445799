//! Draws the terminal sessions in `README.md` and the tutorial from the real programs. `UPDATE=1` rewrites the files.

use std::{collections::BTreeSet, fmt::Write as _, fs};

use rq_tests::{binaries::workspace_root, manual::read};

use super::session::{PageRun, is_updating};

/// The commands that run before the picture starts.
const SETUP: [&str; 5] = [
    "rqd -node-id 1 ./node1",
    "rqd -node-id 2 -http-addr localhost:4003 -raft-addr localhost:4004 -join localhost:4002 ./node2",
    "rqd -node-id 3 -http-addr localhost:4005 -raft-addr localhost:4006 -join localhost:4002 ./node3",
    "export RQ_HOST=localhost:4001,localhost:4003,localhost:4005",
    r#"rqsh -c "CREATE TABLE notes (text); INSERT INTO notes VALUES ('written before the crash')""#,
];

const SHOWN: [&str; 5] = [
    "rqctl status",
    "kill -9 $(curl -s 'localhost:4001/status?key=os.pid')    # the leader",
    r#"rqsh -c "INSERT INTO notes VALUES ('written after the failover')""#,
    "rqctl leader show",
    "rqsh -o table -c 'SELECT * FROM notes'",
];

// In pixels. Monospace glyphs of a 14-pixel font are about 8.4 wide.
const MARGIN: usize = 20;
const LINE_HEIGHT: usize = 20;
const TEN_GLYPHS: usize = 85;

#[test]
fn the_picture_shows_a_real_session() {
    let mut session = PageRun::new();
    session.map_ports("40");
    for command in SETUP {
        session.run(command);
    }
    let transcript = SHOWN.map(|command| format!("$ {command}\n{}", session.run(command)));
    session.finish();
    expect_picture("man/session.svg", &transcript);
}

#[test]
fn the_picture_shows_the_real_top() {
    let mut session = PageRun::new();
    session.map_ports("40");
    for command in &SETUP[..4] {
        session.run(command);
    }
    session.run(r#"rqsh -c "CREATE TABLE orders (id INTEGER PRIMARY KEY, customer, status);
        WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) INSERT INTO orders SELECT i, i / 4, 'new' FROM n""#);
    // A busy machine may run nothing within the second that top measures.
    let screen = session.run(
r#"until [ -e finished ]; do rqsh -c "SELECT * FROM orders WHERE customer = 7; SELECT status FROM orders WHERE id = 7;
            UPDATE orders SET status = 'paid' WHERE id = 7"; done >/dev/null &
        for attempt in $(seq 30); do
            rqctl transaction list | grep -q orders || curl -so /dev/null -u ada: -A reports localhost:4003/v2/pipeline \
                -d '{"requests": [{"type": "sequence", "sql": "BEGIN; SELECT count(*) FROM orders"}]}'
            rqctl top --once >screen
            [ $(grep -c -e 'orders.*?' -e reports -e 'All is well' screen) != 5 ] || grep -q rqsh screen || break
        done
        touch finished; wait; cat screen"#);
    session.finish();
    expect_picture("man/top.svg", &[format!("$ rqctl top --once\n{screen}")]);
}

fn expect_picture(path: &str, transcript: &[String]) {
    let picture = draw(&transcript.iter().flat_map(|step| step.lines()).collect::<Vec<_>>());
    if is_updating() {
        fs::write(workspace_root().join(path), &picture).unwrap();
    }
    let printed = words_of(&picture);
    assert!(words_of(&read(path)).is_subset(&printed), "UPDATE=1 redraws {path}: {printed:?}");
}

fn draw(lines: &[&str]) -> String {
    let columns = lines.iter().map(|line| line.chars().count()).max().unwrap();
    let width = columns * TEN_GLYPHS / 10 + 2 * MARGIN;
    let height = lines.len() * LINE_HEIGHT + 2 * MARGIN;
    let mut svg = format!(
        r##"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">
<!-- Written by: UPDATE=1 cargo test -p rq-tests picture -->
<rect width="{width}" height="{height}" rx="8" fill="#161b22"/>
<g font-family="ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace" font-size="14">
"##
    );
    for (number, line) in lines.iter().enumerate() {
        let color = if line.starts_with("$ ") { "#7ee787" } else { "#e6edf3" };
        // Renderers collapse ordinary spaces, which would misalign the tables.
        let text = line.replace('&', "&amp;").replace('<', "&lt;").replace(' ', "\u{a0}");
        let y = MARGIN + 14 + number * LINE_HEIGHT;
        writeln!(svg, r#"<text x="{MARGIN}" y="{y}" fill="{color}">{text}</text>"#).unwrap();
    }
    svg + "</g>\n</svg>\n"
}

/// The words of a picture, without its markup, its values and the unit of free space.
fn words_of(svg: &str) -> BTreeSet<String> {
    let texts = svg.split('<').filter_map(|element| element.split_once('>'));
    let words = texts.flat_map(|(_, text)| text.split(|c: char| !c.is_alphanumeric()));
    words
        .filter(|word| word.chars().all(char::is_alphabetic) && !["GB", "TB"].contains(word))
        .map(str::to_owned)
        .collect()
}
