//! The wire format of the codes that accompany the text of a [`PeerFailure`].

use rq_text::peer::PeerFailure;

/// A message of its own, so that an empty list differs from the absence of one in older releases.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct ErrorCodes {
    #[prost(string, repeated, tag = "1")]
    codes: Vec<String>,
}

impl ErrorCodes {
    pub(crate) fn of(failure: &PeerFailure) -> Self {
        Self { codes: failure.codes() }
    }
}

/// Combines a received text with the codes that came with it, if any did.
pub(crate) fn received(text: String, message: Option<&ErrorCodes>) -> PeerFailure {
    PeerFailure::received(text, message.map(|message| message.codes.as_slice()))
}
