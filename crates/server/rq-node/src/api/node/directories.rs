//! Entry points for the directories of applications (`directory`).

use bytes::Bytes;
use rq_mount_protocol::{
    Message as _,
    directory::{DirectoryCall, DirectoryReply, parse_name},
};
use rq_security::{Access, Credentials, Permission};

use crate::{
    DirectoryStatus, Error, Node, Route,
    api::node::Inner,
    replication::rpc::message::{ForwardedCall, RpcResponse},
    serving::hosting::directory::{CallError, reply},
};

impl Node {
    /// Runs an encoded call for the directory `name`, here or on the leader. The caller must have `app:NAME`.
    ///
    /// # Errors
    /// The call should be repeated, here or on another node.
    pub async fn directory_call(
        &self,
        name: &str,
        body: Bytes,
        route: &Route,
    ) -> Result<DirectoryReply, Error> {
        let result = async {
            let call = self.inner.parse_call(name, body, route.credentials.as_ref()).await?;
            self.inner.serving.directories.call(name, call, route).await
        };
        reply(result.await)
    }

    /// The directories of the cluster, by name; empty unless this node is the leader.
    pub fn directories(&self) -> Vec<DirectoryStatus> {
        self.inner.serving.directories.status()
    }

    /// A warning that the size limits of the directories exceed what a voter can hold. Only the leader has one.
    pub fn directory_space_warning(&self) -> Option<String> {
        self.inner.serving.directories.space_warning()
    }

    /// Checks that the cluster accepts SQL writes, as far as this node knows.
    ///
    /// # Errors
    /// The cluster stores directories.
    pub fn check_accepts_sql(&self) -> Result<(), Error> {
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
            self.serving.directories.serve(&name, call).await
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
