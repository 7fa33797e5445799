//! The wire format of the codes that accompany the text of a [`PeerFailure`].

use rq_text::peer::PeerFailure;

/// Further codes of one error are ignored.
const CODES_MAX: usize = 64;

/// The codes of one error. Peers expect this message even if it is empty.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct ErrorCodes {
    /// Separated by spaces. A list of empty strings would need far more memory than its encoding.
    #[prost(string, tag = "1")]
    codes: String,
}

impl ErrorCodes {
    pub(crate) fn of(failure: &PeerFailure) -> Self {
        Self { codes: failure.codes().join(" ") }
    }
}

/// Combines a received text with the codes that came with it, if any did.
pub(crate) fn received(text: String, message: Option<&ErrorCodes>) -> PeerFailure {
    let Some(message) = message else { return PeerFailure::received(text, None) };
    let codes: Vec<_> = message.codes.split(' ').take(CODES_MAX).map(str::to_owned).collect();
    PeerFailure::received(text, Some(&codes))
}
