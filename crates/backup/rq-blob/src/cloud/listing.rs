//! Removes foreign objects from a listing. The library rejects a whole listing if it cannot represent one name in it,
//! such as `dir//x`.

use std::cell::RefCell;

use object_store::path::Path as Key;

use super::explain::element;

/// The XML elements of an object or prefix in S3, Google and Azure, each with the child that holds the name.
const ENTRIES: [(&str, &str); 4] =
    [("Contents", "Key"), ("CommonPrefixes", "Prefix"), ("Blob", "Name"), ("BlobPrefix", "Name")];

tokio::task_local! {
    /// While it is set, receives the name and the size of each object that is removed from a listing.
    pub(crate) static REMOVED: RefCell<Vec<(String, u64)>>;
}

/// Whether a request with this query string lists objects.
pub(super) fn is_listing(query: &str) -> bool {
    query.split('&').any(|pair| matches!(pair, "list-type=2" | "comp=list"))
}

/// Returns one page of a listing without the entries whose names are not valid keys.
pub(super) fn without_invalid_names(mut page: String) -> String {
    for (entry, child) in ENTRIES {
        let [start, end] = [format!("<{entry}>"), format!("</{entry}>")];
        page = page
            .split_inclusive(&end)
            .map(|part| match part.split_once(&start) {
                Some((before, entry)) if element(entry, child).is_some_and(is_invalid) => {
                    record_removal(entry, child);
                    before
                }
                _ => part,
            })
            .collect();
    }
    page
}

fn record_removal(entry: &str, child: &str) {
    let size = element(entry, "Size").or_else(|| element(entry, "Content-Length"));
    if let Some((name, bytes)) = element(entry, child).zip(size.and_then(|it| it.parse().ok())) {
        // Most listings have no use for these objects.
        REMOVED.try_with(|removed| removed.borrow_mut().push((name.to_owned(), bytes))).ok();
    }
}

fn is_invalid(name: &str) -> bool {
    let mut references = name.split("&#").skip(1).filter_map(|rest| {
        let (number, _) = rest.split_once(';')?;
        number
            .strip_prefix('x')
            .map_or_else(|| number.parse(), |hex| u8::from_str_radix(hex, 16))
            .ok()
    });
    Key::parse(name).is_err() || references.any(|character| character.is_ascii_control())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_with_invalid_names_are_removed() {
        for (entry, child) in ENTRIES {
            let page = |names: &[&str]| {
                let entries = names
                    .iter()
                    .map(|name| format!("<{entry}><{child}>{name}</{child}></{entry}>"));
                format!(
                    "<List><Prefix>a/</Prefix>{}<Next>a//</Next></List>",
                    entries.collect::<String>()
                )
            };
            let all =
                page(&["a//", "a/b", "a//x", "a/../x", "a/&#39;/", "a/&#x0A;", "a/&#13;", "a/\t"]);
            assert_eq!(without_invalid_names(all), page(&["a/b", "a/&#39;/"]));
        }
    }
}
