//! Finds the programs that a command line starts.
//!
//! Some programs cannot be confined. An argument with the same name, such as an application `snap`
//! or a directory `migrations/docker`, must not be taken for one of them.

/// Programs that run the rest of their arguments as a command, and their options that take a value.
const LAUNCHERS: [(&str, &[&str]); 15] = [
    ("command", &[]),
    ("doas", &["-u", "-C"]),
    ("env", &["-u", "--unset", "-C", "--chdir"]),
    ("exec", &["-a"]),
    ("flock", &["-w", "--timeout", "-E"]),
    ("ionice", &["-c", "-n"]),
    ("nice", &["-n"]),
    ("nohup", &[]),
    ("npx", &["-p", "--package"]),
    ("setsid", &[]),
    ("stdbuf", &["-i", "-o", "-e"]),
    ("sudo", &["-u", "--user", "-g", "--group", "-D"]),
    ("time", &["-f", "-o"]),
    ("timeout", &["-s", "--signal", "-k", "--kill-after"]),
    ("xargs", &["-a", "-d", "-I", "-L", "-n", "-P"]),
];

/// The launchers that take one operand before the command.
const LAUNCHERS_WITH_OPERAND: [&str; 2] = ["flock", "timeout"];

/// Package managers whose subcommand `run` or `exec` is a launcher.
const PACKAGE_MANAGERS: [&str; 8] =
    ["bundle", "conda", "pdm", "pipenv", "pnpm", "poetry", "uv", "yarn"];

const SHELLS: [&str; 4] = ["sh", "bash", "dash", "zsh"];

/// The words of a shell that precede a command.
const SHELL_KEYWORDS: [&str; 9] = ["!", "{", "do", "elif", "else", "if", "then", "until", "while"];

/// Programs and subcommands that are recognized anywhere, so also after an unknown launcher.
const EVIDENT_COMMANDS: [[&str; 2]; 8] = [
    ["docker", "compose"],
    ["docker", "exec"],
    ["docker", "run"],
    ["docker-compose", "exec"],
    ["docker-compose", "run"],
    ["kubectl", "exec"],
    ["kubectl", "run"],
    ["podman", "run"],
];

/// The names of the programs, without their directories.
pub(super) fn program_names(words: &[String]) -> Vec<&str> {
    let mut names = Vec::new();
    collect(&words.iter().map(String::as_str).collect::<Vec<_>>(), &mut names);
    names
}

/// Adds the programs of one command to `names`.
fn collect<'a>(words: &[&'a str], names: &mut Vec<&'a str>) {
    for pair in words.windows(2) {
        if EVIDENT_COMMANDS.contains(&[pair[0], pair[1]]) {
            names.push(pair[0]);
        }
    }
    let mut command = words;
    loop {
        let is_prefix = |word: &&&str| word.contains('=') || SHELL_KEYWORDS.contains(*word);
        command = &command[command.iter().take_while(is_prefix).count()..];
        let Some((program, arguments)) = command.split_first() else { return };
        let name = program.rsplit('/').next().unwrap_or(program);
        names.push(name);
        if let Some(script) = script_of(name, arguments) {
            for line in script.split([';', '&', '|', '(', ')', '`', '\n']) {
                let words = line.split_whitespace().map(|word| word.trim_matches(['"', '\'']));
                collect(&words.collect::<Vec<_>>(), names);
            }
            return;
        }
        command = launched_command(name, arguments);
    }
}

/// The script that a shell gets with `-c`.
fn script_of<'a>(program: &str, arguments: &[&'a str]) -> Option<&'a str> {
    if !SHELLS.contains(&program) {
        return None;
    }
    let is_script_option =
        |word: &&str| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
    let position = arguments.iter().position(is_script_option)?;
    arguments[position + 1..].iter().copied().find(|word| !word.starts_with('-'))
}

/// The command among a program's arguments; empty if there is none.
fn launched_command<'a, 'word>(program: &str, arguments: &'a [&'word str]) -> &'a [&'word str] {
    if let Some((_, options)) = LAUNCHERS.iter().find(|(name, _)| *name == program) {
        let operands = after_options(arguments, options);
        let skipped = usize::from(LAUNCHERS_WITH_OPERAND.contains(&program));
        return operands.get(skipped..).unwrap_or_default();
    }
    // Tools such as dotenv take a command after `--`. A single word there is rather an argument.
    if let Some(position) = arguments.iter().position(|word| *word == "--")
        && arguments.len() - position > 2
    {
        return &arguments[position + 1..];
    }
    match arguments {
        ["run" | "exec", rest @ ..] if PACKAGE_MANAGERS.contains(&program) => {
            after_options(rest, &["-n", "--with"])
        }
        _ => &[],
    }
}

fn after_options<'a, 'word>(
    mut arguments: &'a [&'word str],
    options_with_value: &[&str],
) -> &'a [&'word str] {
    while let Some(option) = arguments.first().filter(|word| word.starts_with('-')) {
        let length = if options_with_value.contains(option) { 2 } else { 1 };
        arguments = arguments.get(length..).unwrap_or_default();
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_argument_is_no_program() {
        // An underscore is a space within a word.
        for (line, expected) in [
            ("python manage.py migrate snap", "python"),
            ("sh migrate.sh podman", "sh"),
            ("goose -dir migrations/docker up sudo", "goose"),
            ("env -u ssh A=1 knex migrate:latest --env podman snap", "env knex"),
            ("npm run migrate -- snap", "npm"),
            ("/usr/bin/podman run tool", "podman"),
            ("timeout -s KILL 60 doas -u su tool su", "timeout doas tool"),
            ("flock docker nice -n 5 ssh host", "flock nice ssh"),
            ("dotenv -- snap run tool", "dotenv snap"),
            ("uv run sudo docker version", "uv sudo docker"),
            ("wrapper docker run tool", "docker wrapper"),
            ("sh -ec cd_docker&&A=1_tool_snap;su_app", "sh cd tool su"),
            ("bash -c if_true;_then_exec_'sudo'_tool;_fi", "bash true exec sudo tool fi"),
            ("timeout -s", "timeout"),
        ] {
            let words: Vec<_> = line.split(' ').map(|word| word.replace('_', " ")).collect();
            assert_eq!(program_names(&words).join(" "), expected, "{line}");
        }
    }
}
