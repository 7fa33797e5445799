//! Encodes parameters as a query string, for clients.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{BackupFormat, Compression, Level, NodesVersion, Params};
use crate::duration::GoDuration;

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes a value for any part of a URL.
pub fn percent_encode(value: &str) -> String {
    utf8_percent_encode(value, RESERVED).to_string()
}

impl Params {
    /// Encodes the parameters that differ from the defaults as a query string, without the `?`. [`Params::parse`] is
    /// the inverse.
    pub fn encode(&self) -> String {
        let mut pairs = Pairs(String::new());
        self.encode_flags(&mut pairs);
        match self.compress {
            None => {}
            Some(Compression::Gzip) => pairs.push("compress", ""),
            Some(Compression::Zstd) => pairs.push("compress", "zstd"),
        }
        let default = Self::default();
        // `freshness_strict` is rejected without `freshness`.
        if self.freshness != GoDuration::ZERO || self.freshness_strict {
            pairs.push("freshness", &self.freshness.to_string());
        }
        for (name, value, default) in [
            ("timeout", self.timeout, default.timeout),
            ("db_timeout", self.db_timeout, default.db_timeout),
            ("linearizable_timeout", self.linearizable_timeout, default.linearizable_timeout),
        ] {
            if value != default {
                pairs.push(name, &value.to_string());
            }
        }
        for (name, value) in [("retries", self.retries), ("trailing_logs", self.trailing_logs)] {
            if value != 0 {
                pairs.push(name, &value.to_string());
            }
        }
        if let Some(wait_timeout) = self.archived {
            pairs.push("archived", &wait_timeout.to_string());
        }
        if let Some(index) = self.min_index {
            pairs.push("min_index", &index.to_string());
        }
        if self.level != Level::default() {
            pairs.push("level", self.level.name());
        }
        if self.nodes_version == NodesVersion::Two {
            pairs.push("ver", "2");
        }
        match self.backup_format {
            BackupFormat::Binary => {}
            BackupFormat::Sql => pairs.push("fmt", "sql"),
            BackupFormat::Delete => pairs.push("fmt", "delete"),
        }
        for (name, value) in [
            ("q", self.query.as_deref().unwrap_or_default()),
            ("key", &self.key),
            ("tables", &self.tables.join(",")),
            ("since", self.since.as_deref().unwrap_or_default()),
        ] {
            if !value.is_empty() {
                pairs.push(name, value);
            }
        }
        pairs.0
    }

    fn encode_flags(&self, pairs: &mut Pairs) {
        for (name, is_set) in [
            ("pretty", self.pretty),
            ("timings", self.timings),
            ("transaction", self.transaction),
            ("queue", self.queue),
            ("wait", self.wait),
            ("noleader", self.noleader),
            ("redirect", self.redirect),
            ("associative", self.associative),
            ("blob_array", self.blob_array),
            ("exact", self.exact),
            ("tagged_blobs", self.tagged_blobs),
            ("tagged_text", self.tagged_text),
            ("qualify_columns", self.qualify_columns),
            ("raft_index", self.raft_index),
            ("noparse", self.noparse),
            ("norwrandom", self.norwrandom),
            ("norwtime", self.norwtime),
            ("bypass", self.bypass),
            ("freshness_strict", self.freshness_strict),
            ("nonvoters", self.nonvoters),
            ("members", self.members),
            ("sync", self.sync),
            ("vacuum", self.vacuum),
        ] {
            if is_set {
                pairs.push(name, "");
            }
        }
    }
}

/// Encoded key-value pairs of a query string.
struct Pairs(String);

impl Pairs {
    fn push(&mut self, name: &str, value: &str) {
        if !self.0.is_empty() {
            self.0.push('&');
        }
        self.0.push_str(name);
        if value.is_empty() {
            return;
        }
        self.0.push('=');
        self.0.push_str(&percent_encode(value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_encoded_is_parsed_back() {
        assert_eq!(Params::default().encode(), "");
        for text in [
            "pretty&timings&transaction&queue&wait&noleader&redirect&associative&blob_array&exact",
            "qualify_columns&raft_index&noparse&norwrandom&norwtime&bypass&nonvoters&sync&vacuum&compress",
            "tagged_blobs&tagged_text&members&vacuum&compress=zstd",
            "freshness_strict&freshness=0s",
            "freshness_strict&freshness=1m0s&timeout=1.5s&db_timeout=1ms&linearizable_timeout=0s",
            "retries=3&trailing_logs=-1&archived=5s&min_index=18446744073709551615",
            "level=strong&ver=2&fmt=delete",
            "level=none&fmt=sql&q=SELECT%20%27%C3%A4%26%2B%3B%3D%27&key=store.raft&tables=a%20b%2Cc",
        ] {
            let params = Params::parse(text).expect("valid parameters");
            assert_ne!(params, Params::default());
            assert_eq!(params.encode(), text);
        }
    }
}
