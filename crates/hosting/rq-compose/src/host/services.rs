//! Judges the services of a running project by their containers. Nothing here does I/O or reads a clock.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use serde_json::Value;

use super::{reports::RunReport, restarts::WatchedContainer};
use crate::{
    engine::Container,
    instance::Instance,
    model::{RestartPolicy, members, replicas, text},
    project::Project,
};

/// With these exit codes, the engine says that a container's command cannot be run, which no other host would change.
const COMMAND_ERRORS: [i64; 2] = [126, 127];

/// The containers of the services, without those of `docker compose run`.
#[derive(Default)]
pub(super) struct Services {
    /// By ID.
    pub(super) containers: BTreeMap<String, WatchedContainer>,
    /// The one-shot services that have succeeded. Their containers may have been pruned since.
    completed: BTreeSet<String>,
}

/// After a failed start, as with a port that is taken, Docker 29 starts the container again without that network.
fn lacks_network(project: &Project, container: &Container) -> bool {
    let service = project.service(container.service());
    let names =
        members(&service["networks"]).map(|(key, _)| text(&project.model["networks"][key]["name"]));
    let bridge = (service["network_mode"] == "bridge").then_some("bridge");
    // The networks of a copy have other names, so only the numbers are compared.
    let expected: BTreeSet<_> = names.chain(bridge).collect();
    container.is_running()
        && members(&container.0["NetworkSettings"]["Networks"]).count() < expected.len()
}

impl Services {
    /// Takes note of the inspections of all containers.
    pub(super) fn observe(&mut self, project: &Project, containers: Vec<Container>, now: Instant) {
        let mut former = std::mem::take(&mut self.containers);
        for container in containers.into_iter().filter(Container::is_regular) {
            let (id, service) = (container.id().to_owned(), container.service().to_owned());
            let mut watched = former.remove(&id).unwrap_or_default();
            watched.observe(container, RestartPolicy::of(project.service(&service)), now);
            if watched.final_code() == Some(0) {
                self.completed.insert(service);
            } else if watched.container.is_running() || watched.is_stopped_by_user {
                self.completed.remove(&service);
            }
            self.containers.insert(id, watched);
        }
    }

    fn of<'a>(&'a self, service: &'a str) -> impl Iterator<Item = &'a WatchedContainer> {
        self.containers.values().filter(move |watched| watched.container.service() == service)
    }

    /// The active services that should have a running container.
    fn expected<'a>(&self, project: &'a Project) -> impl Iterator<Item = (&'a String, &'a Value)> {
        project
            .active_services()
            .filter(|(name, service)| replicas(service) > 0 && !self.completed.contains(*name))
    }

    fn is_unstarted(&self, service: &str) -> bool {
        self.of(service).any(|watched| watched.container.status() == "created")
    }

    /// Whether a user has stopped, paused or removed a container of a service.
    fn is_interrupted(&self, service: &str) -> bool {
        self.of(service).next().is_none()
            || self.of(service).any(|watched| {
                watched.container.status() == "paused"
                    || watched.is_stopped_by_user && !watched.container.is_running()
            })
    }

    /// Whether all services run, and no user's stop is in progress.
    pub(super) fn are_intact(&self, project: &Project) -> bool {
        self.expected(project).all(|(name, _)| {
            !self.is_interrupted(name)
                && !self.is_unstarted(name)
                && self.of(name).all(|watched| !watched.is_stopped_by_user)
        })
    }

    /// The services that wait for a start, and whose dependencies are met. A repair also undoes a user's stops.
    pub(super) fn startable<'a>(&self, project: &'a Project, is_repair: bool) -> Vec<&'a str> {
        let is_met = |(name, dependency): (&String, &Value)| match text(&dependency["condition"]) {
            _ if dependency["required"] == false || self.completed.contains(name) => true,
            "service_completed_successfully" => false,
            "service_healthy" => self.of(name).any(|watched| watched.health() == "healthy"),
            _ => !self.is_unstarted(name) && !self.is_interrupted(name),
        };
        let waiting = self
            .expected(project)
            .filter(|(name, _)| self.is_unstarted(name) || is_repair && self.is_interrupted(name));
        waiting
            .filter(|(_, service)| members(&service["depends_on"]).all(is_met))
            .map(|(name, _)| name.as_str())
            .collect()
    }

    /// Describes the project. `start_error` is the failure of Compose's last attempt to start services.
    pub(super) fn report(
        &self,
        instance: &Instance,
        start_error: Option<&str>,
        now: Instant,
    ) -> RunReport {
        let (mut report, mut problems, project) =
            (RunReport::default(), Vec::new(), &instance.deployment.project);
        for watched in self
            .containers
            .values()
            .filter(|watched| project.is_active(project.service(watched.container.service())))
        {
            let (service, state) = (watched.container.service(), &watched.container.0["State"]);
            let error = text(&state["Error"]);
            report.is_starting |=
                watched.health() == "starting" || watched.has_failed_recently(now);
            if !error.is_empty() && !watched.container.is_running() {
                if COMMAND_ERRORS.iter().any(|code| state["ExitCode"] == *code) {
                    // The engine's message quotes the command, which could hold a secret.
                    problems.push(format!(
                        "the service {service} cannot run its command, or mount one of its files"
                    ));
                } else {
                    (report.fault, report.has_start_failed) =
                        (Some(format!("the service {service} cannot start: {error}")), true);
                }
            } else if lacks_network(project, &watched.container) {
                problems.push(format!(
                    "the service {service} has lost a network, and needs rqctl app restart {}",
                    instance.name
                ));
            } else if watched.keeps_failing(now) {
                problems.push(format!(
                    "the service {service} keeps exiting with code {}",
                    watched.last_code
                ));
            } else if let Some(code) = watched.final_code().filter(|code| *code != 0) {
                problems.push(format!("the service {service} has exited with code {code}"));
            } else if watched.health() == "unhealthy" {
                problems.push(format!("the service {service} is unhealthy"));
            }
        }
        for (service, _) in self.expected(project) {
            if self.is_interrupted(service) {
                report.warnings.push(format!("a user has stopped or removed the service {service}; start it with rqctl app restart {}", instance.name));
            } else if self.is_unstarted(service) {
                let is_unexplained = problems.is_empty() && !report.is_starting;
                problems.extend(
                    start_error
                        .filter(|_| is_unexplained)
                        .map(|error| format!("the service {service} has not started: {error}")),
                );
                report.is_starting = true;
            }
        }
        let is_idle = self
            .containers
            .values()
            .all(|watched| !watched.container.is_running() && watched.restart_time().is_none());
        if problems.is_empty() && !report.is_starting && is_idle {
            problems.push("no container is running".to_owned());
        }
        problems.sort();
        problems.dedup();
        report.problem = (!problems.is_empty()).then(|| {
            format!(
                "{} (see docker compose logs in {})",
                problems.join(", and "),
                instance.directory.display()
            )
        });
        report
    }
}
