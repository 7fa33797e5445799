//! Entry points for the mounts and directories of applications (`serving/hosting`), and their permissions.

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _, MountCall, MountReply, PagesRequest,
    directory::{DirectoryCall, DirectoryReply, parse_name},
};
use rq_security::{Access, Credentials, Permission};

use crate::{
    ApplicationStatus, ArchiveComparison, DirectoryStatus, Error, MountStatus, Node, PageResponse,
    Predecessor, Route,
    api::node::Inner,
    replication::rpc::message::{ForwardedCall, RpcResponse},
    serving::hosting::{CallError, reply},
};

impl Node {
    /// Runs a call of a mount on the leader.
    ///
    /// # Errors
    /// The call should be repeated, here or on another node.
    #[crate::boxed]
    pub async fn mount_call(&self, call: MountCall, route: &Route) -> Result<MountReply, Error> {
        self.inner.serving.hosting.call_mount(call, route).await
    }

    /// Returns the pages that a mount lacks, after waiting briefly for a change if there are none.
    ///
    /// # Errors
    /// The request should be repeated, here or on another node.
    #[crate::boxed]
    pub async fn mount_pages(
        &self,
        request: PagesRequest,
        route: &Route,
    ) -> Result<PageResponse, Error> {
        self.inner.serving.hosting.mount_pages(request, route).await
    }

    /// The application of the exclusive mounts, if there is one, and those of the directories; empty unless this node
    /// is the leader.
    pub fn applications(&self) -> Vec<ApplicationStatus> {
        self.inner.serving.hosting.applications()
    }

    /// Whether the application of the exclusive mounts should be running.
    pub fn has_mounted_application(&self) -> bool {
        self.inner.serving.hosting.has_mounted_application()
    }

    /// Reports that application as down until a host appears, because the cluster that this one replaces had it.
    pub fn inherit_mounted_application(&self) {
        self.inner.serving.hosting.inherit_mounted_application();
    }

    /// Since when the operator has restored the database or decided about every application, in milliseconds since 1970.
    pub fn all_decided_ms(&self) -> Option<i64> {
        self.inner.serving.hosting.all_decided_ms()
    }

    /// Records that this cluster has all writes of an earlier one, up to the given end of its log.
    pub fn record_predecessor(&self, end: Predecessor) {
        self.inner.serving.hosting.record_predecessor(end);
    }

    /// Records that this node, as the leader, has given the cluster its initial database from a backup or an archive.
    #[crate::boxed]
    pub async fn record_initial_restore(&self) {
        self.inner.serving.hosting.record_initial_restore().await;
    }

    /// Whether a lost cluster may have had another entry at this index: this one has restored itself, or was recovered.
    pub fn may_have_reused(&self, index: u64) -> bool {
        let term = self.inner.replication.consensus.term();
        let is_recovered = term >= crate::control::cluster::recovery::TERM_LEAP;
        self.inner.serving.hosting.last_certain_index(is_recovered).is_some_and(|last| index > last)
    }

    /// Records that the operator has chosen the data that this node, as the leader, has just restored.
    #[crate::boxed]
    pub async fn record_restore(&self) {
        self.inner.serving.writes.hosting.after_restore().await;
    }

    /// Sets the function that compares the archive with the cluster before an application starts. It must not block.
    pub fn compare_archive_with(
        &self,
        compare: impl Fn() -> ArchiveComparison + Send + Sync + 'static,
    ) {
        self.inner.serving.hosting.compare_archive_with(compare);
    }

    /// The mounts of the cluster; empty unless this node is the leader.
    pub fn mounts(&self) -> Vec<MountStatus> {
        self.inner.serving.hosting.mounts()
    }

    /// Runs an encoded call for the directory `name`, here or on the leader. The caller must have `app:NAME`.
    ///
    /// # Errors
    /// The call should be repeated, here or on another node.
    #[crate::boxed]
    pub async fn directory_call(
        &self,
        name: &str,
        body: Bytes,
        route: &Route,
    ) -> Result<DirectoryReply, Error> {
        let result = async {
            let call = self.inner.parse_call(name, body, route.credentials.as_ref()).await?;
            self.inner.serving.hosting.call_directory(name, call, route).await
        };
        reply(result.await)
    }

    /// The directories of the cluster, by name; empty unless this node is the leader.
    pub fn directories(&self) -> Vec<DirectoryStatus> {
        self.inner.serving.hosting.directories()
    }

    /// A warning that the size limits of the directories exceed what a voter can hold. Only the leader has one.
    pub fn directory_space_warning(&self) -> Option<String> {
        self.inner.serving.hosting.space_warning()
    }

    /// Checks that the cluster accepts SQL writes, as far as this node knows.
    ///
    /// # Errors
    /// The cluster stores directories, or [refuses all writes](Self::refuse_writes).
    pub fn check_accepts_sql(&self) -> Result<(), Error> {
        self.inner.serving.writes.check_refusal()?;
        self.inner.serving.writes.kind.check_accepts_sql()
    }
}

impl Inner {
    /// Runs a call that another node has forwarded.
    pub(super) async fn serve_directory(
        &self,
        forwarded: ForwardedCall,
        credentials: Option<Credentials>,
    ) -> Result<RpcResponse, Error> {
        let ForwardedCall { name, call, .. } = forwarded;
        self.permit(credentials.as_ref(), Access::App(name.clone()), "app").await?;
        let result = Box::pin(async {
            let call = self.parse_call(&name, call, credentials.as_ref()).await?;
            self.serving.hosting.serve_directory(&name, call).await
        });
        Ok(RpcResponse::Directory(reply(result.await)?.encode_to_vec().into()))
    }

    async fn parse_call(
        &self,
        name: &str,
        body: Bytes,
        credentials: Option<&Credentials>,
    ) -> Result<DirectoryCall, CallError> {
        let call = parse_name(name)
            .and_then(|_| DirectoryCall::parse(body))
            .map_err(CallError::rejected)?;
        if call.is_administrative() {
            self.permit(credentials, Permission::App, "administration of applications").await?;
        }
        Ok(call)
    }
}
