//! Lets reqwest resolve names through `rq-resolver`.

use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// The resolver of this process.
pub(crate) struct ProcessResolver;

impl Resolve for ProcessResolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            // reqwest replaces port 0 with that of the URL.
            let addresses = rq_resolver::resolve(&format!("{}:0", name.as_str())).await?;
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
