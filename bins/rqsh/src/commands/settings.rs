//! The dot commands that show and change settings. Most show the current value if they get no argument.

use clap::ValueEnum;
use rq_api::params::Level;
use rq_terminal::{failure::Failure, level::ReadLevel, settings::duration, terminal::print};

use super::arguments::{Arguments, not_applicable};
use crate::{
    log::Log,
    options::{DEFAULT_PROMPT, Timer},
    output::{
        self,
        mode::{Mode, Style},
    },
    shell::Shell,
    units::counted,
};

/// The largest width of `.width`, as in sqlite3.
const WIDTH_MAX: u16 = 30_000;

type CommandResult = Result<(), Failure>;

/// Prints a setting's value.
fn tell(value: &str) -> CommandResult {
    print(format!("{value}\n").as_bytes())
}

/// Sets a boolean setting, or prints it if there is no argument.
fn switch(arguments: &Arguments<'_>, current: &mut bool) -> CommandResult {
    match arguments.switch()? {
        Some(value) => *current = value,
        None => tell(on_off(*current))?,
    }
    Ok(())
}

fn on_off(value: bool) -> &'static str {
    if value { "on" } else { "off" }
}

/// On a terminal, lists the choices of a setting and marks the current one. Scripts get only the value.
fn list_choices<T: ValueEnum + PartialEq>(
    shell: &Shell,
    current: &T,
    name: impl Fn(&T) -> &'static str,
) {
    if !shell.invocation.has_footer {
        return;
    }
    let choices = T::value_variants();
    let width = choices.iter().map(|choice| name(choice).len()).max().unwrap_or_default();
    for choice in choices {
        let help = choice.to_possible_value().and_then(|value| value.get_help().cloned());
        let mark = if choice == current { '*' } else { ' ' };
        shell.say(&format!("{mark} {:width$}  {}", name(choice), help.unwrap_or_default()));
    }
}

/// Finds an output mode by name.
fn find_mode(name: &str) -> Result<Mode, Failure> {
    Mode::find(&name.to_ascii_lowercase()).ok_or_else(|| {
        let names = Mode::names().join(", ");
        not_applicable(&format!("unknown mode {name:?}; available: {names}"))
    })
}

/// `.mode`.
pub(super) fn mode(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let Some(name) = arguments.at_most(2)?.first() else {
        tell(shell.options.style.mode.name())?;
        list_choices(shell, &shell.options.style.mode, |mode| mode.name());
        return Ok(());
    };
    if arguments.words == ["auto"] {
        shell.options.style.mode = output::default_mode(console::Term::stdout().is_term());
        shell.options.is_mode_chosen = false;
        return Ok(());
    }
    let mode = find_mode(name)?;
    if let Some(table) = arguments.words.get(1) {
        if mode != Mode::Insert {
            return Err(arguments.wrong("only mode insert takes a table name"));
        }
        shell.options.style.table.clone_from(table);
    }
    // As in sqlite3, each mode begins with its own separator.
    shell.options.style.separator = None;
    shell.options.style.mode = mode;
    shell.options.is_mode_chosen = true;
    Ok(())
}

/// `.headers`.
pub(super) fn headers(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.has_header)
}

/// `.nullvalue`.
pub(super) fn nullvalue(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    shell.options.style.null = arguments.one()?.map(str::to_owned);
    Ok(())
}

/// `.separator`.
pub(super) fn separator(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let text = arguments.one()?.ok_or_else(|| arguments.wrong("the text is missing"))?;
    shell.options.style.separator = Some(text.replace("\\t", "\t").replace("\\n", "\n"));
    Ok(())
}

/// `.defuse`.
pub(super) fn defuse(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.escapes_formulas)
}

/// `.types`.
pub(super) fn types(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.shows_types)
}

/// `.exact`.
pub(super) fn exact(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.is_exact)
}

/// `.nest`.
pub(super) fn nest(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.nests_json)
}

/// `.width`. Without arguments, all widths are automatic again.
pub(super) fn width(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let parse = |word: &String| {
        let width = word
            .trim_end_matches(',')
            .parse::<i16>()
            .ok()
            .filter(|width| width.unsigned_abs() <= WIDTH_MAX);
        width.ok_or_else(|| {
            arguments.wrong(&format!("{word:?} is not a width of up to {WIDTH_MAX}"))
        })
    };
    shell.options.style.widths = arguments.words.iter().map(parse).collect::<Result<_, _>>()?;
    Ok(())
}

/// `.timeout`. In sqlite3 it sets how long to wait for a locked file, which no client of a cluster meets.
pub(super) fn timeout(_shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let milliseconds = arguments.one()?.unwrap_or("0").parse::<i64>();
    milliseconds.map(drop).map_err(|_| arguments.wrong("expected a number of milliseconds"))
}

/// `.wrap`.
pub(super) fn wrap(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.style.wraps)
}

/// `.timer`.
pub(super) fn timer(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    if arguments.words == ["json"] {
        shell.options.timer = Timer::Json;
        return Ok(());
    }
    let is_on = shell.options.timer != Timer::Off;
    match arguments.switch()? {
        Some(wanted) => shell.options.timer = if wanted { Timer::On } else { Timer::Off },
        // As in psql.
        None if arguments.name == "timing" => {
            shell.options.timer = if is_on { Timer::Off } else { Timer::On };
            shell.say(&format!("timer {}", on_off(!is_on)));
        }
        None => tell(on_off(is_on))?,
    }
    Ok(())
}

/// `.changes`.
pub(super) fn changes(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.has_changes)
}

/// `.eqp`.
pub(super) fn eqp(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.explains)
}

/// `.echo`.
pub(super) fn echo(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.has_echo)
}

/// `.bail`.
pub(super) fn bail(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.stops_on_error)
}

/// `.forcewrites`.
pub(super) fn forcewrites(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut shell.options.forces_writes)
}

/// `.blobarray`.
pub(super) fn blobarray(_shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    switch(arguments, &mut true)
}

/// Finds a read level by its name.
pub(super) fn find_level(name: &str) -> Result<Level, Failure> {
    let found = ReadLevel::from_str(name, true).map(Level::from);
    found.map_err(|_| {
        let levels = ReadLevel::value_variants().iter().map(|level| Level::from(*level).name());
        let levels: Vec<_> = levels.collect();
        not_applicable(&format!("unknown level {name:?}; available: {}", levels.join(", ")))
    })
}

/// `.level`.
pub(super) fn level(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let read = |time: &str| duration(time).map_err(|reason| arguments.wrong(&reason));
    let (level, freshness, is_strict) = match arguments.at_most(4)? {
        [] => {
            tell(&level_text(shell))?;
            let current =
                ReadLevel::from_str(shell.options.level.name(), true).unwrap_or(ReadLevel::Weak);
            list_choices(shell, &current, |level| Level::from(*level).name());
            return Ok(());
        }
        [level] => (level, None, false),
        [level, flag, time] if flag == "--freshness" => (level, Some(read(time)?), false),
        [level, flag, time, strict] if flag == "--freshness" && strict == "--strict" => {
            (level, Some(read(time)?), true)
        }
        _ => return Err(arguments.wrong("invalid combination of arguments")),
    };
    let level = find_level(level)?;
    if freshness.is_some() && level != Level::None {
        return Err(arguments.wrong("--freshness applies only to level none"));
    }
    (shell.options.level, shell.options.freshness) = (level, freshness);
    shell.options.is_strict = is_strict;
    Ok(())
}

fn level_text(shell: &Shell) -> String {
    let name = shell.options.level.name();
    match shell.options.freshness {
        Some(freshness) => {
            let strictly = if shell.options.is_strict { ", strict" } else { "" };
            format!("{name}, at most {} s stale{strictly}", freshness.as_secs_f64())
        }
        None => name.to_owned(),
    }
}

/// `.keys`.
pub(super) fn keys(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    match arguments.one()? {
        None => return tell(if shell.options.has_vi_keys { "vi" } else { "emacs" }),
        Some("vi") => shell.options.has_vi_keys = true,
        Some("emacs") => shell.options.has_vi_keys = false,
        Some(other) => return Err(arguments.wrong(&format!("{other:?} is neither emacs nor vi"))),
    }
    Ok(())
}

/// `.log`.
pub(super) fn log(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    match arguments.rest {
        "" => tell(shell.log.as_ref().map_or("off", Log::path)),
        "off" => {
            shell.log = None;
            Ok(())
        }
        _ => {
            shell.log = Some(Log::open(&arguments.path()?)?);
            Ok(())
        }
    }
}

/// `.pager`.
pub(super) fn pager(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    match arguments.rest {
        "" => return tell(shell.options.pager.as_deref().unwrap_or("off")),
        "off" => shell.options.pager = None,
        _ => shell.options.pager = Some(arguments.path()?),
    }
    shell.target.use_pager(shell.options.pager.clone());
    Ok(())
}

/// `.prompt`.
pub(super) fn prompt(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let form = match arguments.words.join(" ") {
        form if form.is_empty() => return tell(&shell.options.prompt),
        form if form == "off" => DEFAULT_PROMPT.to_owned(),
        form => form,
    };
    shell.prompt(&form).map_err(|reason| arguments.wrong(&reason))?;
    shell.options.prompt = form;
    Ok(())
}

/// `.output`.
pub(super) fn output(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    if arguments.words.is_empty() || arguments.words == ["stdout"] || arguments.words == ["-"] {
        return shell.target.reset(shell.options.pager.clone());
    }
    // The versions of sqlite3 disagree on what this does.
    if arguments.words == ["off"] {
        return Err(arguments.wrong(
            ".output stdout ends the redirection, .mode off discards results, and ./off is a file",
        ));
    }
    shell.target.redirect(&arguments.path()?, false)
}

/// `.maxrows`.
pub(super) fn maxrows(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let rows_max = &mut shell.options.style.rows_max;
    match arguments.one()? {
        None => {
            return tell(&rows_max.map_or_else(|| "off".to_owned(), |rows| rows.to_string()));
        }
        Some("off") => *rows_max = None,
        Some(number) => {
            let number = number.parse().ok().filter(|number| *number > 0);
            let wrong = || arguments.wrong("expected a number of rows or off");
            *rows_max = Some(number.ok_or_else(wrong)?);
        }
    }
    Ok(())
}

/// `.tee`.
pub(super) fn tee(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    match arguments.rest {
        "" => tell(shell.target.copy_name().unwrap_or("off")),
        "off" => shell.target.copy_to(None),
        _ => shell.target.copy_to(Some(&arguments.path()?)),
    }
}

/// `.expanded`. Toggles if there is no argument, as in psql.
pub(super) fn expanded(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let style = &mut shell.options.style;
    // `auto` is the default: a table that is too wide is always shown in line mode.
    let switch = if arguments.rest == "auto" { Some(false) } else { arguments.switch()? };
    let is_wanted = switch.unwrap_or(style.mode != Mode::Line);
    if is_wanted != (style.mode == Mode::Line) {
        let now = is_wanted.then_some((style.mode, shell.options.is_mode_chosen));
        let before = std::mem::replace(&mut shell.options.unexpanded, now);
        let usual = (output::default_mode(shell.target.viewport().is_some()), false);
        (style.mode, shell.options.is_mode_chosen) =
            if is_wanted { (Mode::Line, true) } else { before.unwrap_or(usual) };
    }
    shell.say(&format!("mode {}", shell.options.style.mode.name()));
    Ok(())
}

/// `.once`. A statement after the file name would be read as part of the name.
pub(super) fn once(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    if !arguments.rest.starts_with('|') {
        arguments.at_most(1)?;
    }
    shell.target.redirect(&arguments.path()?, true)?;
    let mode = shell.style().mode;
    if let Some(other) = shell.target.named_mode().filter(|other| *other != mode) {
        let (mode, other) = (mode.name(), other.name());
        shell.say(&format!("the file will be written in mode {mode}; .mode {other} changes that"));
    }
    Ok(())
}

/// `.last`.
pub(super) fn last(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    let mode = match arguments.one()? {
        Some(name) => find_mode(name)?,
        None => shell.style().mode,
    };
    let Some(saved) = &shell.last.result else {
        return Err(not_applicable("there is no result yet"));
    };
    let mut style = Style { mode, ..shell.options.style.clone() };
    if mode != shell.options.style.mode {
        style.separator = None;
    }
    let mut layout = output::layout(&style, saved.columns.clone(), None);
    let mut write = || {
        layout.begin(&mut shell.target)?;
        for row in &saved.rows {
            layout.row(&mut shell.target, row.clone())?;
        }
        layout.end(&mut shell.target)
    };
    // A write fails if the user quits the pager early, which is not an error.
    drop(write());
    shell.target.finish()?;
    if saved.is_incomplete {
        shell.say(&format!(
            "the saved result is incomplete ({}); run the statement again for all rows",
            counted(saved.rows.len() as u64, "row")
        ));
    }
    Ok(())
}

/// `.show`.
pub(super) fn show(shell: &mut Shell, arguments: &Arguments<'_>) -> CommandResult {
    arguments.at_most(0)?;
    let options = &shell.options;
    let style = &options.style;
    let rows = [
        ("bail", on_off(options.stops_on_error).to_owned()),
        ("changes", on_off(options.has_changes).to_owned()),
        ("defuse", on_off(style.escapes_formulas).to_owned()),
        ("echo", on_off(options.has_echo).to_owned()),
        ("eqp", on_off(options.explains).to_owned()),
        ("exact", on_off(style.is_exact).to_owned()),
        ("forcewrites", on_off(options.forces_writes).to_owned()),
        ("headers", on_off(style.has_header).to_owned()),
        ("keys", if options.has_vi_keys { "vi" } else { "emacs" }.to_owned()),
        ("level", level_text(shell)),
        ("log", shell.log.as_ref().map_or("off", Log::path).to_owned()),
        ("maxrows", style.rows_max.map_or_else(|| "off".to_owned(), |rows| rows.to_string())),
        ("mode", style.mode.name().to_owned()),
        ("nest", on_off(style.nests_json).to_owned()),
        ("nullvalue", style.null.clone().unwrap_or_else(|| "(mode default)".to_owned())),
        ("output", shell.target.name()),
        ("pager", options.pager.clone().unwrap_or_else(|| "off".to_owned())),
        ("prompt", options.prompt.clone()),
        ("read-only", on_off(options.is_read_only).to_owned()),
        ("separator", style.separator().escape_default().to_string()),
        ("timer", on_off(options.timer != Timer::Off).to_owned()),
        ("types", on_off(style.shows_types).to_owned()),
        ("wrap", on_off(style.wraps).to_owned()),
    ];
    rows.iter().try_for_each(|(name, value)| tell(&format!("{name:>12}: {value}")))
}
