//! Tables of projects and the plans for them. A project is written in Compose's short syntax for mounts.

use serde_json::json;

use super::*;
use crate::{Deployment, Instance, Invocation, images::Image};

fn facts(path: &Path) -> PathFacts {
    let kind = match path.extension().and_then(|extension| extension.to_str()) {
        Some("db") => PathKind::Database,
        Some("sock") => PathKind::Special,
        _ => PathKind::Ordinary,
    };
    PathFacts {
        resolved: crate::project::relocate(path, "/opt/p/link".as_ref(), "/disk".as_ref()),
        kind,
    }
}

/// A project in `/opt/p` whose service `web` has these mounts.
fn project(mounts: &str) -> Project {
    let parse = |mount: &str| match mount.split(':').collect::<Vec<_>>()[..] {
        [source, target, ref options @ ..] => {
            let kind = if source.starts_with('/') { "bind" } else { "volume" };
            json!({ "type": kind, "source": source, "target": target, "read_only": options == ["ro"] })
        }
        _ => json!({ "type": "volume", "target": mount }),
    };
    let model = json!({
        "name": "p",
        "services": { "web": { "image": "web", "volumes": Vec::from_iter(mounts.split_whitespace().map(parse)) } },
        "volumes": {
            "data": { "name": "p_data" },
            "alias": { "name": "p_data", "external": true },
            "shared": { "name": "shared", "external": true },
            "nfs": { "name": "p_nfs", "driver_opts": { "type": "nfs", "device": ":/export" } },
            "bound": { "name": "p_bound", "driver_opts": { "o": "bind", "device": "/srv/b" } },
        },
    });
    Project { invocation: Invocation::new("/opt/p".into()), model, ..Project::default() }
}

fn plan_with(project: &Project, history: &PlanHistory, keep: &str) -> Result<StoragePlan, String> {
    plan(
        project,
        &Pins::new(),
        history,
        &Vec::from_iter(keep.split_whitespace().map(str::to_owned)),
        &facts,
    )
}

/// The mounts of a service, each with the place of its data.
fn summary(plan: &StoragePlan, service: &str) -> String {
    let describe = |mount: &Value| {
        let source = text(&mount["source"]);
        format!(
            "{}:{}",
            plan.device(source).map_or(source.into(), |device| device.to_string_lossy()),
            text(&mount["target"])
        )
    };
    plan.mounts_of(service).map(describe).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_kind_of_mount_gets_its_place() {
    for (mounts, keep, expected) in [
        ("/opt/p/a:/a /opt/p:/b:ro", "", "./a:/a .:/b"),
        ("/opt/p2:/a", "", "./.rq/paths/opt/p2:/a"),
        ("data:/a:ro", "", "./.rq/volumes/data:/a"),
        ("data:/a", "data", "data:/a"),
        ("data:/a", "p_data", "data:/a"),
        ("/a", "web:/a", ":/a"),
        ("shared:/a nfs:/b", "", "shared:/a nfs:/b"),
        ("bound:/a", "", "./.rq/paths/srv/b:/a"),
        ("bound:/a", "bound", "bound:/a"),
        ("/srv/a:/a:ro /srv/a.db:/b:ro", "", "/srv/a:/a /srv/a.db:/b"),
        ("/srv/a/part:/b:ro /srv/a/:/a", "", "./.rq/paths/srv/a/part:/b ./.rq/paths/srv/a:/a"),
        ("/srv:/all:ro /srv/a:/a", "", "/srv:/all ./.rq/paths/srv/a:/all/a ./.rq/paths/srv/a:/a"),
        ("/srv/a:/a", "/srv/a/films", "./.rq/paths/srv/a:/a /srv/a/films:/a/films"),
        ("/srv/a:/a /srv/b.db:/b", "/srv", "/srv/a:/a /srv/b.db:/b"),
        (
            "/srv/a.sock:/a /dev/dri:/b /etc/localtime:/c /:/d",
            "",
            "/srv/a.sock:/a /dev/dri:/b /etc/localtime:/c /:/d",
        ),
        ("/etc/pihole:/a", "", "./.rq/paths/etc/pihole:/a"),
        ("/opt/p/link:/a", "", "./.rq/paths/disk:/a"),
        ("/opt/p/link:/a", "/opt/p/link", "/disk:/a"),
    ] {
        let first = plan_with(&project(mounts), &PlanHistory::default(), keep).unwrap();
        assert_eq!(summary(&first, "web"), expected, "{mounts}");
        assert_eq!(
            summary(&plan_with(&project(mounts), &first.history, "").unwrap(), "web"),
            expected,
            "{mounts} again"
        );
    }
}

#[test]
fn what_cannot_be_replicated_is_rejected_with_a_remedy() {
    for (mounts, keep, expected) in [
        ("/opt/p/a.db:/a.db", "", "bind the directory"),
        ("/srv/a.db:/a.db", "", "bind the directory"),
        ("/opt:/a", "", "--keep-on-host /opt"),
        ("/opt/p/films:/a", "/opt/p/films", "out of the folder"),
        ("data:/a", "date", "matches no volume"),
        ("/srv/a:/a", "/srv/b", "matches no volume"),
        ("/a", "", "several replicas"),
    ] {
        let mut project = project(mounts);
        project.model["services"]["web"]["deploy"] = json!({ "replicas": 2 });
        let problem = plan_with(&project, &PlanHistory::default(), keep).unwrap_err();
        assert!(problem.contains(expected), "{mounts}: {problem}");
    }
}

#[test]
fn replicated_data_never_returns_to_its_original() {
    let history =
        plan_with(&project("data:/a /srv/a:/b"), &PlanHistory::default(), "").unwrap().history;
    let edited = plan_with(&project("alias:/a /srv/a:/b:ro"), &history, "").unwrap();
    assert_eq!(summary(&edited, "web"), "./.rq/volumes/data:/a ./.rq/paths/srv/a:/b");
    for keep in ["data", "/srv", "/srv/a/part"] {
        assert!(
            plan_with(&project("data:/a /srv/a:/b"), &history, keep)
                .unwrap_err()
                .contains("replicated already")
        );
    }
    let mut renamed = project("data:/a");
    renamed.model["volumes"]["data"]["name"] = json!("other");
    assert!(
        summary(&plan_with(&renamed, &history, "").unwrap(), "web")
            .starts_with("./.rq/volumes/data-")
    );
}

#[test]
fn the_volumes_of_an_image_are_replicated_unless_something_covers_them() {
    let mut project = project("data:/data");
    project.model["services"]["web"]["tmpfs"] = json!(["/cache:size=1m"]);
    project.model["services"]["cron"] = json!({ "volumes_from": ["web:ro"] });
    let image = Image {
        volumes: ["/data/", "/cache", "/data/inner"].map(str::to_owned).into(),
        ..Image::default()
    };
    let pins = Pins::from([("web".to_owned(), image.clone()), ("cron".to_owned(), image)]);
    let plan = plan(&project, &pins, &PlanHistory::default(), &[], &facts).unwrap();
    assert_eq!(
        Vec::from_iter(plan.storage.iter().map(|storage| storage.source.to_string())),
        ["p_data", "web:/data/inner"]
    );
    assert_eq!(summary(&plan, "cron"), "");
}

fn deployment() -> Deployment {
    let mut project = project("data:/a /srv/$a\"b:/b");
    let attributes = json!({ "restart": "always", "build": {}, "container_name": "web", "deploy": { "restart_policy": {} } });
    members(&attributes)
        .for_each(|(key, value)| project.model["services"]["web"][key] = value.clone());
    (project.model["volumes"], project.files) =
        (json!({ "data": { "name": "p_data" } }), vec!["compose.yaml".to_owned()]);
    let pins =
        Pins::from([("web".to_owned(), Image { id: "sha256:1".to_owned(), ..Image::default() })]);
    Deployment::new(
        "wiki",
        "/opt/p".as_ref(),
        "/opt/p/.rq".as_ref(),
        project,
        pins,
        &PlanHistory::default(),
        &[],
    )
    .unwrap()
}

#[test]
fn the_override_pins_images_and_removes_restart_policies() {
    let deployment = Deployment::decode(&deployment().encode().unwrap()).unwrap();
    let instance = Instance::hosted(deployment.clone(), "wiki", "/opt/p".as_ref());
    let file =
        instance.override_file(&deployment.pins).replace(&instance.volume_name("data"), "NAME");
    let expected = r#"
    restart: "no"
    deploy: {restart_policy: !reset null}
    image: "sha256:1"
    pull_policy: never
    build: !reset null
    volumes:
      - {"type":"bind","source":"/var/lib/rq-compose/wiki/paths/srv/$$a\"b","target":"/b","read_only":false}
volumes:
  "data":
    name: "NAME"
    driver: local
    driver_opts: {"type":"none","o":"bind","device":"/var/lib/rq-compose/wiki/volumes/data"}
"#;
    assert!(file.contains(expected), "{file}");
    let exported = Instance::exported(deployment.clone(), "/tmp/p".as_ref(), 1)
        .override_file(&deployment.pins);
    assert!(
        exported.contains("./.rq/volumes/data")
            && !exported.contains("restart")
            && !exported.contains("image"),
        "{exported}"
    );
}

#[test]
fn no_two_instances_share_a_volume() {
    let hosted = [("wiki", "/opt/p"), ("wiki", "/opt/q"), ("Wiki", "/opt/p")]
        .map(|(name, folder)| Instance::hosted(deployment(), name, folder.as_ref()));
    let exported = [1, 2].map(|random| Instance::exported(deployment(), "/opt/q".as_ref(), random));
    let instances = || hosted.iter().chain(&exported);
    assert_eq!(
        BTreeSet::from_iter(instances().map(|instance| instance.volume_name("data"))).len(),
        5
    );
    assert_eq!(BTreeSet::from_iter(instances().map(|instance| &instance.project)).len(), 4);
}

#[test]
fn the_lines_in_the_environment_file_are_replaced_and_the_users_stay() {
    let instance = Instance::hosted(deployment(), "wiki", "/opt/p".as_ref());
    let own = "COMPOSE_FILE='compose.yaml:.rq/override.yaml' # written by rq\nCOMPOSE_PROJECT_NAME='p' # written by rq\n";
    for (current, kept) in [
        (String::new(), ""),
        ("A=1".to_owned(), "A=1\n"),
        (format!("A=1\n{own}B=2\n").replace('\n', "\r\n"), "A=1\r\nB=2\r\n"),
    ] {
        assert_eq!(
            instance.environment_file(current.as_bytes()),
            format!("{kept}{own}").as_bytes()
        );
    }
}

#[test]
fn data_on_the_host_is_named_and_required_unless_docker_provides_it() {
    let project = project("shared:/a nfs:/b /srv/a:/c:ro /run/sockets:/d /run/a.sock:/e data:/f");
    let plan = plan_with(&project, &PlanHistory::default(), "").unwrap();
    assert_eq!(plan.unreplicated_data().unwrap(), "shared, p_nfs");
    let required = plan.storage.iter().filter(|storage| storage.is_required);
    assert_eq!(
        Vec::from_iter(required.map(|storage| storage.source.to_string())),
        ["shared", "/srv/a", "/run/a.sock"]
    );
}

#[test]
fn a_deployment_of_the_previous_release_keeps_its_layout_and_reports_its_risks() {
    assert!(deployment().risks("wiki").is_empty());
    let mut stored = json!(deployment());
    crate::model::remove(&mut stored, "layout");
    stored["project"]["model"]["services"]["web"]["pre_start"] = json!([{ "image": "tool" }]);
    stored["project"]["model"]["services"]["web"]["models"] = json!({ "chat": null });
    let old = Deployment::decode(stored.to_string().as_bytes()).unwrap();
    let risks = old.risks("wiki").join("\n");
    for expected in ["deploy wiki --move-volumes", "tool is not pinned", "attribute models"] {
        assert!(risks.contains(expected), "{risks}");
    }
    assert!(
        plan_with(&old.project, &old.plan.history, "").unwrap_err().contains("attribute models")
    );
    let file = Instance::hosted(old, "wiki", "/opt/p".as_ref()).override_file(&Pins::new());
    assert!(file.contains("./.rq/volumes/data") && file.contains("./.rq/paths/srv"), "{file}");
}

#[test]
fn a_bind_with_shared_propagation_stays_on_the_host() {
    let shared = |mounts: &str, history: &PlanHistory| {
        let mut project = project(mounts);
        project.model["services"]["web"]["volumes"][0]["bind"] =
            json!({ "propagation": "rshared" });
        plan_with(&project, history, "").map(|plan| summary(&plan, "web"))
    };
    let empty = PlanHistory::default();
    assert_eq!(shared("/srv/a:/a /srv/a/part:/b", &empty).unwrap(), "/srv/a:/a /srv/a/part:/b");
    assert_eq!(shared("/:/a /srv/b:/b", &empty).unwrap(), "/:/a ./.rq/paths/srv/b:/b");
    assert!(shared("/opt/p/a:/a", &empty).unwrap_err().contains("outside the folder"));
    let replicated = plan_with(&project("/srv/a:/a"), &empty, "").unwrap().history;
    assert_eq!(shared("/srv/a:/a", &replicated).unwrap(), "./.rq/paths/srv/a:/a");
}

#[test]
fn a_backup_service_binds_the_data_directory_itself() {
    let mounts = "/var/lib/rq-compose:/a /var/lib/rq-compose/p/volumes:/b";
    let plan = plan_with(&project(mounts), &PlanHistory::default(), "").unwrap();
    assert_eq!(summary(&plan, "web"), mounts);
    assert!(plan.storage.iter().all(|storage| !storage.is_required));
}

#[test]
fn a_link_in_the_folder_must_not_lead_to_a_volume() {
    for target in ["/opt/p/.rq/volumes/data", "/var/lib/rq-compose/p"] {
        let examine = |_: &Path| PathFacts { resolved: target.into(), kind: PathKind::Ordinary };
        let bind = |source: &str| {
            plan(
                &project(&format!("{source}:/a:ro")),
                &Pins::new(),
                &PlanHistory::default(),
                &[],
                &examine,
            )
        };
        assert!(bind("/opt/p/html").unwrap_err().contains("remove that symbolic link"));
        bind(target).unwrap();
    }
}

#[test]
fn an_image_mount_has_the_same_tag_in_both_image_stores() {
    let pins = |id: &str| {
        let image = Image { tag: "files".to_owned(), id: id.to_owned(), ..Image::default() };
        Pins::from([("web files".to_owned(), image)])
    };
    let mut deployment = deployment();
    deployment.pins = pins("sha256:1");
    let mount = json!({ "type": "image", "source": "files", "target": "/a" });
    deployment.plan.mounts.insert("web".to_owned(), vec![mount]);
    let file =
        Instance::hosted(deployment, "wiki", "/opt/p".as_ref()).override_file(&pins("sha256:2"));
    assert!(file.contains("rq.invalid/wiki:1"), "{file}");
}
