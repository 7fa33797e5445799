//! The typed arguments of the commands.

mod app;
mod data;
mod mount;

pub use self::{
    app::{App, AppExec, AppName, AppRun},
    data::{AppCreate, AppData, AppDeploy, AppSource},
    mount::{Mount, Supervision},
};
