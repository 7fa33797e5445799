//! The flags that several commands accept, and the parts of argument parsing that clap does not provide.

mod cron;
mod global;
mod parsing;

pub use self::{
    cron::CronOptions,
    global::{GlobalOptions, LogFormat},
    parsing::{attach_compress_value, protect_leading_comment, reason, unless_accidental_help},
};
