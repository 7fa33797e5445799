//! Code shared by the command-line tools: connecting, prompting, printing and reporting errors.
//!
//! [`settings`] merges the connection settings from flags, the environment and the [`profile`]s, which may also set the
//! read [`level`]. [`terminal`] prints messages and prompts, escaping control characters. [`report`] prints a command's
//! result in the requested format, and [`results`] extracts rows from a response. [`progress`] shows the progress of a
//! transfer, and [`status_line`] that of everything else. [`long_write`] explains a wait, [`cancel`] ends a write, and
//! [`failure`] maps errors to [`exit_codes`]. [`interruption`] stops a command after one of the [`signals`], and
//! [`modes`] then puts the terminal back.

pub mod keyring;
pub mod level;
pub mod previous_passwords;
pub mod profile;
pub mod settings;

mod directories;
mod passwords;

pub mod cancel;
pub mod long_write;
pub mod modes;
pub mod password_prompt;
pub mod progress;
pub mod report;
pub mod results;
pub mod status_line;
pub mod terminal;

pub mod interruption;
pub mod signals;

pub mod exit_codes;
pub mod failure;
