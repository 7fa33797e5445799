//! The man pages and completion scripts match the flag definitions, byte for byte.
//!
//! Do not edit them: `UPDATE=1 cargo test --workspace --test repo generated` writes them. Without `UPDATE`, the test
//! compares them and also reports stale files. The pages of the manual are written by hand, except for the generated
//! tables.
//!
//! The flags of `rqd` are documented and typed with one dash. The standard generators support only two dashes, so its
//! completions are generated here, and the dashes in its man page are corrected. `rqctl` and `rqsh` use the standard
//! generators.

use std::{
    collections::BTreeMap,
    env,
    fmt::Write as _,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::Command as Process,
};

use clap::{Arg, Command, ValueHint};
use clap_complete::{Generator, Shell};
use clap_complete_nushell::Nushell;

/// The programs with single-dash flags, and the other names under which they are installed.
fn programs() -> Vec<(Command, &'static [&'static str])> {
    vec![(rqd::cli::command(), &["rqlited"])]
}

/// The file names of the completion scripts of `rqctl`.
const RQCTL_COMPLETION_FILES: [(&str, rqctl::complete::Shell); 5] = [
    ("rqctl.bash", rqctl::complete::Shell::Bash),
    ("_rqctl", rqctl::complete::Shell::Zsh),
    ("rqctl.fish", rqctl::complete::Shell::Fish),
    ("_rqctl.ps1", rqctl::complete::Shell::Powershell),
    ("rqctl.nu", rqctl::complete::Shell::Nushell),
];

/// The programs with double-dash flags.
fn tools() -> Vec<Command> {
    vec![rqctl::cli::command(), rqsh::cli::command()]
}

#[test]
fn man_pages_and_completions_match_the_definitions() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let mut expected = BTreeMap::new();
    for (command, aliases) in programs() {
        let name = command.get_name().to_owned();
        let names = [&[name.as_str()], aliases].concat();
        expected.insert(format!("man/{name}.1"), man_page(&command));
        expected.insert(format!("completions/{name}.bash"), bash(&command, &names));
        expected.insert(format!("completions/_{name}"), zsh(&command, &names));
        expected.insert(format!("completions/{name}.fish"), fish(&command, &names));
    }
    for command in tools() {
        expected.insert(format!("man/{}.1", command.get_name()), tool_page(&command));
    }
    for (file, shell) in RQCTL_COMPLETION_FILES {
        expected.insert(format!("completions/{file}"), rqctl::complete::script(shell, "rqctl"));
    }
    let shell = rqsh::cli::command();
    for (file, script) in [
        ("rqsh.bash", script(Shell::Bash, &shell)),
        ("_rqsh", script(Shell::Zsh, &shell)),
        ("rqsh.fish", script(Shell::Fish, &shell)),
        ("_rqsh.ps1", script(Shell::PowerShell, &shell)),
        ("rqsh.nu", script(Nushell, &shell)),
    ] {
        expected.insert(format!("completions/{file}"), script);
    }
    let generated = || {
        let found = ["man", "completions"].map(|folder| files(root, folder)).concat();
        let is_generated = |path: &String| path.starts_with("completions/") || path.ends_with(".1");
        found.into_iter().filter(is_generated).collect::<Vec<_>>()
    };
    if env::var_os("UPDATE").is_some() {
        for path in generated() {
            fs::remove_file(root.join(path)).unwrap();
        }
        for (path, content) in &expected {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), content).unwrap();
        }
    }
    let found = generated();
    let missing: Vec<_> = expected.keys().filter(|path| !found.contains(path)).collect();
    let stale: Vec<_> = found.iter().filter(|path| !expected.contains_key(*path)).collect();
    assert!(missing.is_empty(), "missing: {missing:?}; UPDATE=1 writes them");
    assert!(stale.is_empty(), "no longer generated: {stale:?}; UPDATE=1 removes them");
    for (path, content) in &expected {
        // Do not print the difference: the page is long, and `git diff` shows it better.
        let same = fs::read(root.join(path)).unwrap() == content.as_bytes();
        assert!(same, "{path} is not what the definition says; UPDATE=1 writes it");
    }
}

/// Generates a static completion script.
fn script(shell: impl Generator, command: &Command) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut command.clone(), command.get_name(), &mut script);
    String::from_utf8(script).unwrap()
}

#[test]
fn tables_of_the_manual_match_the_definitions() {
    compare("man/http-api.md", "codes", &codes());
    compare("man/rqctl.md", "exit codes", &exit_codes());
}

/// Compares a generated table, which is between two named comments in a page, with its expected text.
fn compare(path: &str, name: &str, expected: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap().join(path);
    let begin = format!("<!-- {name}: written by UPDATE=1 cargo test -p rq-tests generated -->\n");
    let end = format!("<!-- end of {name} -->\n");
    let page = fs::read_to_string(&path).unwrap();
    let (before, rest) = page.split_once(&begin).unwrap();
    let (table, after) = rest.split_once(&end).unwrap();
    if env::var_os("UPDATE").is_some() {
        fs::write(&path, [before, &begin, expected, &end, after].concat()).unwrap();
        return;
    }
    assert_eq!(table, expected, "UPDATE=1 cargo test -p rq-tests generated writes it");
}

/// A list item for each error code.
fn codes() -> String {
    let items = rq_api::error::TABLE.iter().map(|entry| {
        let retryable = if entry.is_retryable { ", retryable" } else { "" };
        let statuses = Vec::from_iter(entry.code.statuses().iter().map(u16::to_string)).join(", ");
        list_item(&format!("`{}` ({statuses}{retryable}): {}", entry.name, entry.sentence))
    });
    items.collect()
}

/// The table of the exit codes.
fn exit_codes() -> String {
    let mut table = "| Code | Meaning |\n|---|---|\n".to_owned();
    for (code, meaning) in rq_terminal::exit_codes::MEANINGS {
        writeln!(table, "| {code} | {meaning} |").unwrap();
    }
    table + "\n"
}

/// The scripts of the HTTP API record real responses, as a status and then the header with the code.
#[test]
fn each_error_code_lists_the_statuses_of_its_recorded_responses() {
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("e2e/http");
    let directories = fs::read_dir(scripts).unwrap().map(|entry| entry.unwrap().path());
    let files = directories.flat_map(fs::read_dir).flatten().map(|entry| entry.unwrap().path());
    let mut responses = 0;
    for file in files {
        let script = fs::read(&file).unwrap_or_default();
        let mut status = 0;
        for line in String::from_utf8_lossy(&script).lines() {
            status = line.get(..3).and_then(|start| start.parse().ok()).unwrap_or(status);
            let Some(header) = line.strip_prefix("  x-rq-error: ") else { continue };
            let (Some(code), _) = rq_api::error::read_header(header) else { continue };
            let listed = code.statuses();
            let is_listed = listed.contains(&status) || (status == 500 && listed.contains(&200));
            assert!(is_listed, "{} has {code} with the status {status}", file.display());
            responses += 1;
        }
    }
    assert!(responses > 20, "{responses}");
}

/// Formats a Markdown list item, wrapped at 100 columns.
fn list_item(text: &str) -> String {
    let mut lines = vec!["-".to_owned()];
    for word in text.split_whitespace() {
        let line = lines.last_mut().unwrap();
        if line.len() + word.len() < 100 {
            write!(line, " {word}").unwrap();
        } else {
            lines.push(format!("  {word}"));
        }
    }
    lines.join("\n") + "\n"
}

#[test]
fn the_manual_names_every_permission() {
    let (_, page) = rqctl::manual::PAGES.into_iter().find(|(name, _)| *name == "security").unwrap();
    let rows: String = page.lines().filter(|line| line.starts_with("| `")).collect();
    for permission in rq_security::Permission::EVERY {
        assert!(rows.contains(&format!("`{}`", permission.name())), "{}", permission.name());
    }
}

#[test]
fn definitions_are_valid_and_every_argument_has_help() {
    for command in programs().into_iter().map(|(command, _)| command).chain(tools()) {
        command.clone().debug_assert();
        every_argument_has_help(&command);
    }
}

fn every_argument_has_help(command: &Command) {
    for argument in command.get_arguments() {
        let help = argument.get_help().map(ToString::to_string).unwrap_or_default();
        assert!(!help.is_empty(), "{} of {} has no help", argument.get_id(), command.get_name());
    }
    command.get_subcommands().for_each(every_argument_has_help);
}

#[test]
fn bash_completes_flags_values_and_the_directory() {
    // What is typed (the last word being completed), and words that must and must not be offered.
    let rows: [(&[&str], &[&str], &[&str]); 7] = [
        (&["rqd", "-http-a"], &["-http-addr", "-http-adv-addr", "-http-allow-origin"], &["-fk"]),
        (&["rqd", "--raft-snap"], &["--raft-snap", "--raft-snap-int"], &["-raft-snap"]),
        (&["rqd", "-log-format", ""], &["text", "json"], &["-fk"]),
        (&["rqd", "-log-format", "=", "j"], &["json"], &["text"]),
        (&["rqd", "-fk", "=", ""], &["true", "false"], &["sub"]),
        (&["rqd", "-auth", ""], &["file", "sub"], &["-fk"]),
        (&["rqd", "-fk", ""], &["sub"], &["file", "true"]),
    ];
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("file"), "").unwrap();
    fs::create_dir(folder.path().join("sub")).unwrap();
    for (words, offered, not_offered) in rows {
        let script = "source \"$1\"; shift; COMP_WORDS=(\"$@\"); COMP_CWORD=$(($# - 1)); \
                      _rqd; printf '%s\\n' \"${COMPREPLY[@]}\"";
        let output = Process::new("bash")
            .args(["-c", script, "bash"])
            .arg(root.join("completions/rqd.bash"))
            .args(words)
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
        let text = String::from_utf8(output.stdout).unwrap();
        let found: Vec<_> = text.lines().collect();
        for word in offered {
            assert!(found.contains(word), "{words:?} offers {found:?} without {word}");
        }
        for word in not_offered {
            assert!(!found.contains(word), "{words:?} offers {found:?} with {word}");
        }
    }
}

/// Lists the files of a directory, relative to the root.
fn files(root: &Path, folder: &str) -> Vec<String> {
    let Ok(entries) = fs::read_dir(root.join(folder)) else { return Vec::new() };
    let mut files: Vec<_> = entries
        .map(|entry| PathBuf::from(folder).join(entry.unwrap().file_name()))
        .map(|path| path.to_str().unwrap().to_owned())
        .collect();
    files.sort();
    files
}

fn man_page(command: &Command) -> String {
    let mut page = Vec::new();
    clap_mangen::Man::new(command.clone()).render(&mut page).unwrap();
    // In this page, two dashes appear only before long flags.
    let page = String::from_utf8(page).unwrap().replace(r"\-\-", r"\-");
    // These sections are preformatted.
    let sections: String = rqd::cli::MAN_SECTIONS
        .iter()
        .map(|(heading, text)| {
            format!(".SH \"{heading}\"\n.nf\n{}\n.fi\n", text.replace('-', r"\-"))
        })
        .collect();
    page.replace(".SH VERSION\n", &format!("{sections}.SH VERSION\n"))
}

/// Renders the man page of `rqctl` or `rqsh`: the description, each command with its arguments, and the global
/// arguments.
fn tool_page(command: &Command) -> String {
    let operand = if command.has_subcommands() { "COMMAND" } else { "[HOST]" };
    let usage = format!("{} [OPTIONS] {operand}", command.get_name());
    // clap_mangen omits the description of a flag that only the long help shows.
    let described = command.clone().mut_args(|arg| arg.hide_short_help(false));
    let man = clap_mangen::Man::new(described.override_usage(usage));
    let mut page = Vec::new();
    man.render_title(&mut page).unwrap();
    man.render_name_section(&mut page).unwrap();
    man.render_synopsis_section(&mut page).unwrap();
    man.render_description_section(&mut page).unwrap();
    if command.has_subcommands() {
        page.extend_from_slice(b".SH COMMANDS\n");
        tool_commands(&mut page, command, command.get_name());
    }
    man.render_options_section(&mut page).unwrap();
    man.render_extra_section(&mut page).unwrap();
    // This section is preformatted.
    String::from_utf8(page).unwrap().replace(".SH EXTRA\n", ".SH NOTES\n.nf\n")
}

/// Renders the subcommands of a command. They are not built with their parent, so they lack the global arguments.
fn tool_commands(page: &mut Vec<u8>, parent: &Command, path: &str) {
    for command in parent.get_subcommands() {
        let path = format!("{path} {}", command.get_name());
        tool_command(page, command, &path);
        tool_commands(page, command, &path);
    }
}

/// Renders the usage, description and arguments of one command.
fn tool_command(page: &mut Vec<u8>, command: &Command, path: &str) {
    let mut command = command.clone().bin_name(path).disable_help_flag(true);
    let usage = command.render_usage().to_string();
    // A heading has one line. Any further line is the usage with a subcommand, which gets its own heading.
    let usage = usage.lines().next().unwrap().trim_start_matches("Usage: ").replace('-', r"\-");
    let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
    let mut arguments = Vec::new();
    clap_mangen::Man::new(command).render_options_section(&mut arguments).unwrap();
    let arguments = String::from_utf8(arguments).unwrap();
    // Flag headings are one level below the heading of their command.
    let arguments = arguments.replace(".SH OPTIONS\n", "").replace(".SH ", ".PP\n.B ");
    write!(page, ".SS \"{usage}\"\n{}\n{arguments}", about.replace('-', r"\-")).unwrap();
}

#[test]
fn the_man_page_of_a_tool_has_the_flags_of_every_command() {
    for tool in tools() {
        let page = tool_page(&tool).replace(r"\-", "-");
        let mut commands = vec![&tool];
        while let Some(command) = commands.pop() {
            commands.extend(command.get_subcommands());
            let visible = command.get_arguments().filter(|flag| !flag.is_hide_set());
            for flag in visible.filter_map(Arg::get_long) {
                assert!(page.contains(&format!(r"\fB--{flag}\fR")), "{command} --{flag}");
            }
        }
    }
}

/// How the value of a flag is completed.
enum Completion {
    /// An optional value from this list, allowed only after `=`.
    Optional(Vec<String>),
    /// A value from this list.
    Choice(Vec<String>),
    /// A path.
    Path,
    /// A free-form value, which is not completed.
    Free,
}

impl Completion {
    fn of(flag: &Arg) -> Self {
        let choices: Vec<_> =
            flag.get_possible_values().iter().map(|choice| choice.get_name().to_owned()).collect();
        let takes_no_word = flag.get_num_args().is_some_and(|number| number.min_values() == 0);
        match flag.get_value_hint() {
            _ if takes_no_word => Self::Optional(vec!["true".to_owned(), "false".to_owned()]),
            _ if !choices.is_empty() => Self::Choice(choices),
            ValueHint::FilePath | ValueHint::AnyPath | ValueHint::DirPath => Self::Path,
            _ => Self::Free,
        }
    }
}

/// Returns the name, help and completion of every flag.
fn flags(command: &Command) -> Vec<(String, String, Completion)> {
    command
        .get_arguments()
        .filter_map(|flag| {
            let help = flag.get_help().map(ToString::to_string).unwrap_or_default();
            Some((flag.get_long()?.to_owned(), help, Completion::of(flag)))
        })
        .collect()
}

fn bash(command: &Command, names: &[&str]) -> String {
    let name = command.get_name();
    let (mut words, mut cases, mut switches, mut paths) =
        (Vec::new(), String::new(), Vec::new(), Vec::new());
    let mut free = Vec::new();
    for (flag, _, completion) in flags(command) {
        let flag = format!("-{flag}");
        match completion {
            Completion::Optional(_) => switches.push(flag.clone()),
            Completion::Path => paths.push(flag.clone()),
            Completion::Free => free.push(flag.clone()),
            Completion::Choice(choices) => writeln!(
                cases,
                "        {flag})\n            COMPREPLY=($(compgen -W '{}' -- \"$current\"))\n\
                 \x20           return ;;",
                choices.join(" ")
            )
            .unwrap(),
        }
        words.push(flag);
    }
    format!(
        r#"# Completion of {name} for bash. Generated from the definition of its flags.

_{name}() {{
    local current=${{COMP_WORDS[COMP_CWORD]}} flag=${{COMP_WORDS[COMP_CWORD-1]}} attached=
    # Bash makes a word of its own of the equals sign.
    if [[ $current == = ]]; then
        current= attached=1
    elif [[ $flag == = ]]; then
        flag=${{COMP_WORDS[COMP_CWORD-2]}} attached=1
    fi
    COMPREPLY=()
    case ${{flag/#--/-}} in
{cases}        {paths})
            COMPREPLY=($(compgen -f -- "$current"))
            return ;;
        {free})
            return ;;
        {switches})
            if [[ $attached ]]; then
                COMPREPLY=($(compgen -W 'true false' -- "$current"))
                return
            fi ;;
    esac
    local flags='{words}'
    case $current in
        --*) COMPREPLY=($(compgen -W "$flags" -P - -- "${{current#-}}")) ;;
        -*) COMPREPLY=($(compgen -W "$flags" -- "$current")) ;;
        *) COMPREPLY=($(compgen -d -- "$current")) ;;
    esac
}}

complete -o filenames -F _{name} {names}
"#,
        paths = paths.join("|"),
        free = free.join("|"),
        switches = switches.join("|"),
        words = words.join(" "),
        names = names.join(" "),
    )
}

fn zsh(command: &Command, names: &[&str]) -> String {
    let mut text = format!(
        "#compdef {}\n# Completion of {} for zsh. Generated from the definition of its flags.\n\n\
         _arguments -S \\\n",
        names.join(" "),
        command.get_name()
    );
    for (flag, help, completion) in flags(command) {
        let help = help.replace('\'', r"'\''").replace('[', r"\[").replace(']', r"\]");
        let (equals, action) = match completion {
            Completion::Optional(words) => ("=-", format!("::value:({})", words.join(" "))),
            Completion::Choice(words) => ("=", format!(":value:({})", words.join(" "))),
            Completion::Path => ("=", ":path:_files".to_owned()),
            Completion::Free => ("=", ":value: ".to_owned()),
        };
        writeln!(text, "  '*-{flag}{equals}[{help}]{action}' \\").unwrap();
    }
    text.push_str("  ':data directory:_files -/'\n");
    text
}

fn fish(command: &Command, names: &[&str]) -> String {
    let mut text = format!(
        "# Completion of {} for fish. Generated from the definition of its flags.\n",
        command.get_name()
    );
    for name in names {
        writeln!(text, "\ncomplete -c {name} -f -a '(__fish_complete_directories)'").unwrap();
        for (flag, help, completion) in flags(command) {
            let help = help.replace('\\', r"\\").replace('\'', r"\'");
            let value = match completion {
                Completion::Optional(_) => String::new(),
                Completion::Choice(words) => format!(" -x -a '{}'", words.join(" ")),
                Completion::Path => " -r -F".to_owned(),
                Completion::Free => " -x".to_owned(),
            };
            writeln!(text, "complete -c {name} -o {flag}{value} -d '{help}'").unwrap();
        }
    }
    text
}
