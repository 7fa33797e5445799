//! Decides at which address a named peer is contacted, and for how long.
//!
//! The callers supply the lookups and the probes, so that the simulation runs the same code.

use std::{net::SocketAddr, pin::pin, time::Duration};

use futures_util::{FutureExt as _, StreamExt as _, future::pending, stream::FuturesUnordered};
use tokio::time::{sleep, timeout};

/// How long a lookup may take before the remembered addresses are probed.
const LOOKUP_GRACE: Duration = Duration::from_millis(100);
/// How often a connection to an unidentified peer is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Who has responded to a probe. A probe must have no effect, and carry no password.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occupant {
    /// The peer that the name refers to.
    Expected,
    /// Any other process, or one that cannot be identified.
    Stranger,
}

/// Returns the addresses from DNS or, if the lookup fails or is slow, a remembered address that has the expected peer.
///
/// # Errors
/// The error of a probe if no remembered address responds, so that a dead peer is noticed without waiting for DNS.
/// Otherwise the error of the lookup.
pub async fn choose<E, P: Future<Output = Result<Occupant, E>>>(
    lookup: impl Future<Output = Result<Vec<SocketAddr>, E>>,
    remembered: Vec<SocketAddr>,
    probe: impl Fn(SocketAddr) -> P,
) -> Result<Vec<SocketAddr>, E> {
    let mut lookup = pin!(lookup);
    let mut lookup_error = match timeout(LOOKUP_GRACE, &mut lookup).await {
        Ok(Ok(addresses)) => return Ok(addresses),
        Ok(Err(error)) => Some(error),
        Err(_) => None,
    };
    let probes =
        remembered.into_iter().map(|address| probe(address).map(move |result| (address, result)));
    let mut probes: FuturesUnordered<_> = probes.collect();
    let (mut probe_error, mut has_met_stranger) = (None, false);
    loop {
        tokio::select! {
            biased;
            result = &mut lookup, if lookup_error.is_none() => match result {
                Ok(addresses) => return Ok(addresses),
                Err(error) => lookup_error = Some(error),
            },
            finished = probes.next() => match finished {
                Some((address, Ok(Occupant::Expected))) => return Ok(vec![address]),
                Some((_, Ok(Occupant::Stranger))) => has_met_stranger = true,
                Some((_, Err(error))) => probe_error = Some(error),
                None => break,
            },
        }
    }
    match probe_error.filter(|_| !has_met_stranger).or(lookup_error) {
        Some(error) => Err(error),
        None => lookup.await,
    }
}

/// Returns when the connection to `address` must be closed: the peer there is not the expected one, and the name now has
/// other addresses. DNS itself may have been outdated when the connection was opened.
pub async fn until_outdated<E, L, P>(
    address: SocketAddr,
    lookup: impl Fn() -> L,
    probe: impl Fn() -> P,
) where
    L: Future<Output = Result<Vec<SocketAddr>, E>>,
    P: Future<Output = Result<Occupant, E>>,
{
    loop {
        sleep(CHECK_INTERVAL).await;
        if matches!(probe().await, Ok(Occupant::Expected)) {
            return pending().await;
        }
        if lookup().await.is_ok_and(|current| !current.contains(&address)) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::{
        Occupant::{Expected, Stranger},
        *,
    };

    fn address(last: u8) -> SocketAddr {
        ([127, 0, 0, last], 1).into()
    }

    #[tokio::test(start_paused = true)]
    async fn a_guess_is_chosen_only_if_it_has_the_expected_peer() {
        let (old, new) = (address(1), address(2));
        for (delay_ms, resolved, occupant, expected) in [
            (0, Ok(new), Ok(Expected), Ok(new)),
            (300, Ok(new), Ok(Expected), Ok(old)),
            (300, Ok(new), Ok(Stranger), Ok(new)),
            (0, Err("no DNS"), Ok(Expected), Ok(old)),
            (0, Err("no DNS"), Ok(Stranger), Err("no DNS")),
            (9000, Err("no DNS"), Ok(Stranger), Err("no DNS")),
            (9000, Err("no DNS"), Err("refused"), Err("refused")),
        ] {
            let lookup = sleep(Duration::from_millis(delay_ms)).map(|()| Ok(vec![resolved?]));
            let chosen = choose(lookup, vec![old], |_| ready(occupant)).await;
            assert_eq!(chosen.map(|addresses| addresses[0]), expected, "{delay_ms} {occupant:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_stranger_that_dns_contradicts_is_left() {
        for (occupant, resolved, is_left) in [
            (Expected, Ok(vec![address(2)]), false),
            (Stranger, Ok(vec![address(1)]), false),
            (Stranger, Err(()), false),
            (Stranger, Ok(vec![address(2)]), true),
        ] {
            let end =
                until_outdated(address(1), || ready(resolved.clone()), || ready(Ok(occupant)));
            assert_eq!(timeout(CHECK_INTERVAL * 10, end).await.is_ok(), is_left);
        }
    }
}
