//! Lets reqwest resolve names through `rq-resolver`, and identifies the node at a remembered address.

use std::{error::Error, net::SocketAddr, sync::Arc};

use futures_util::TryFutureExt as _;
use reqwest::{
    StatusCode,
    dns::{Addrs, Name, Resolve, Resolving},
    redirect,
};
use rq_api::{headers, paths};
use rq_resolver::guess::{self, Occupant};

use crate::Host;

/// The ID of no cluster.
const NO_CLUSTER: &str = "none";

/// The resolver of a client.
#[derive(Clone)]
pub(crate) struct ProcessResolver {
    pub(crate) hosts: Arc<[Host]>,
    pub(crate) tls: Arc<rustls::ClientConfig>,
}

impl Resolve for ProcessResolver {
    fn resolve(&self, name: Name) -> Resolving {
        let resolver = self.clone();
        Box::pin(async move {
            // reqwest replaces port 0 with that of the URL.
            let address = format!("{}:0", name.as_str());
            let lookup = rq_resolver::lookup(&address).err_into();
            let probe = |guess| resolver.identify(name.as_str(), guess);
            let addresses = guess::choose(lookup, rq_resolver::remembered(&address), probe).await?;
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

impl ProcessResolver {
    /// Checks whether `guess` leads to the expected cluster. Any member will do, because members forward requests.
    ///
    /// A node refuses a relayed request for another cluster before it checks the path or the credentials. So only a
    /// member refuses [`NO_CLUSTER`] but not the expected one. The client's connect timeout applies.
    async fn identify(
        &self,
        name: &str,
        guess: SocketAddr,
    ) -> Result<Occupant, Box<dyn Error + Send + Sync>> {
        let Some(cluster) = rq_resolver::expected_cluster() else { return Ok(Occupant::Stranger) };
        let target = format!("{}-/-", paths::RELAY);
        let urls: Vec<_> = self.hosts.iter().filter_map(|host| host.url(&target).ok()).collect();
        // A name that no host has is that of a proxy.
        let Some(url) = urls.iter().find(|url| url.domain() == Some(name)).or(urls.first()) else {
            return Ok(Occupant::Stranger);
        };
        let http = reqwest::Client::builder()
            .redirect(redirect::Policy::none())
            .resolve(name, guess)
            .tls_backend_preconfigured(rustls::ClientConfig::clone(&self.tls))
            .build()?;
        let request =
            |cluster: &str| http.get(url.clone()).header(headers::CLUSTER, cluster).send();
        let (for_none, for_expected) = tokio::try_join!(request(NO_CLUSTER), request(&cluster))?;
        let is_member = for_none.status() == StatusCode::MISDIRECTED_REQUEST
            && (for_expected.status() == StatusCode::NOT_FOUND
                || for_expected.headers().contains_key(headers::RECOVERED_FROM));
        Ok(if is_member { Occupant::Expected } else { Occupant::Stranger })
    }
}
