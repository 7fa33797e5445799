//! A restore replaces only the data that was kept, and an abandoned one blocks nothing for long.

use std::num::NonZeroU64;

use rq_mount_protocol::directory::{
    AdminAction, AdminCall, DeploymentChange, DeploymentRecord, DirectoryOutcome, Operation,
    Publication, Staging, Version,
};

use super::directories::{expect, send, wait, with_host};
use crate::{
    ApplicationState, CopyForm, LoadProgress, Replacement,
    testing::simulator::schedules::{clients::route, directories::admin, script::seconds},
};

#[test]
fn a_hold_blocks_batches_until_it_expires_and_its_mark_guards_the_load() {
    with_host(3, async |story, host| {
        let (follower, route) = (&story.life((story.leader().unwrap() + 1) % 3).node, route(5000));
        let mark = follower.hold_writes(NonZeroU64::MIN, &route).await.unwrap();
        host.renew().await;
        send(host, "None", |_| ()).await;
        host.renew().await;
        wait(host, 8).await;
        send(host, "Committed", |_| ()).await;
        let copy = follower.inner().state.copier.make(CopyForm::Rollback).unwrap();
        let (replacement, progress) =
            (Replacement::Database(copy.into_file()), LoadProgress::default());
        let load =
            follower.replace_database_unless_changed(replacement, Some(mark), &route, &progress);
        assert!(load.await.unwrap_err().to_string().contains("write freeze was interrupted"));
    });
}

#[test]
fn a_suspension_ends_unless_it_is_renewed() {
    with_host(1, async |story, host| {
        let is_suspended =
            || story.life(0).node.applications()[0].state == ApplicationState::Restoring;
        for _ in 0..3 {
            let call = AdminCall { action: Some(AdminAction::Suspend(())), expiry_ms: 5000 };
            expect(host, Operation::Admin(call), "Some").await;
            seconds(4).await;
            assert!(is_suspended());
        }
        seconds(2).await;
        assert!(!is_suspended());
    });
}

#[test]
fn a_suspension_also_ends_under_the_next_leader() {
    with_host(3, async |story, host| {
        let call = AdminCall { action: Some(AdminAction::Suspend(())), expiry_ms: 8000 };
        expect(host, Operation::Admin(call), "Some").await;
        let successor = (story.leader().unwrap() + 1) % 3;
        story.lead(successor).await;
        let state = || story.life(successor).node.applications()[0].state;
        seconds(3).await;
        assert_eq!(state(), ApplicationState::Restoring);
        seconds(8).await;
        assert_ne!(state(), ApplicationState::Restoring);
    });
}

#[test]
fn a_deployment_replaces_only_the_state_that_was_kept() {
    with_host(3, async |story, _| {
        let host = &mut story.create_directory("project", 1 << 20).await;
        let record = |revision| DeploymentRecord {
            revision,
            document: format!("document {revision}").into(),
        };
        let version = async || match host.call(Operation::Describe(())).await {
            Some(DirectoryOutcome::Described(description)) => description.version,
            other => panic!("{other:?}"),
        };
        let stage = |id, deployment| {
            admin(AdminAction::Stage(Staging {
                id,
                limit: 1 << 20,
                deployment,
                ..Staging::default()
            }))
        };
        let publish = |epoch, base| {
            admin(AdminAction::Publish(Publication {
                copy: Version { epoch, serial: 0 },
                replaces: Some(base),
            }))
        };
        let deploy = |revision, base| {
            admin(AdminAction::Deploy(DeploymentChange { record: record(revision), base }))
        };
        expect(host, deploy(1, version().await), "not a Compose project").await;
        expect(host, stage(7, Some(record(1))), "Done").await;
        expect(host, publish(7, version().await), "Done").await;

        let kept = version().await;
        expect(host, deploy(2, Version { epoch: 8, ..kept }), "nothing was deployed").await;
        expect(host, deploy(2, kept), "Done").await;
        story.lead((story.leader().unwrap() + 1) % 3).await;
        expect(host, deploy(2, kept), "Done").await;
        expect(host, deploy(3, kept), "nothing was deployed").await;
        expect(host, stage(9, None), "together with their images").await;
        expect(host, stage(9, Some(record(4))), "Done").await;
        expect(host, publish(9, kept), "changed meanwhile").await;
        expect(host, Operation::ReadDeployment(0), "document 2").await;
        expect(host, publish(9, version().await), "Done").await;
        // The sweep of the replaced directory must leave this deployment alone.
        seconds(3).await;
        expect(host, Operation::ReadDeployment(0), "document 4").await;
    });
}
