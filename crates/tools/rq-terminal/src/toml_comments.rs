//! Carries the comments of a TOML file over to its rewritten form.

/// A table header or a key with its value, which may span lines.
struct Item {
    /// The header of the item's table, followed by its key.
    name: String,
    /// The comments and empty lines before the item.
    before: String,
    text: String,
    value: toml::Table,
}

/// Returns `new` with the comments of `old`. An unchanged item keeps its text, and the comments of a removed item are dropped.
pub(crate) fn carry_over(old: &str, new: &str) -> String {
    let (mut old_items, end) = items(old);
    // The comments at the top describe the file.
    let mut result =
        old_items.first_mut().map(|first| std::mem::take(&mut first.before)).unwrap_or_default();
    for item in items(new).0 {
        let old = old_items.iter().find(|old| old.name == item.name).unwrap_or(&item);
        result.push_str(if old.before.is_empty() { &item.before } else { &old.before });
        if old.value == item.value {
            result.push_str(&old.text);
        } else {
            let mut starts = old.text.match_indices('#').map(|(start, _)| old.text.split_at(start));
            let comment = starts.find(|(code, _)| code.parse::<toml::Table>().is_ok());
            result.push_str(&comment.map_or_else(
                || item.text.clone(),
                |(_, comment)| format!("{} {comment}", item.text.trim_end()),
            ));
        }
    }
    result + &end
}

/// Splits a document into its items, and the comments after the last one.
fn items(document: &str) -> (Vec<Item>, String) {
    let mut items = Vec::new();
    let [mut table, mut before, mut text] = [const { String::new() }; 3];
    for line in document.lines() {
        text.extend([line, "\n"]);
        let Ok(value) = text.parse::<toml::Table>() else { continue };
        let text = std::mem::take(&mut text);
        let name = match value.keys().next() {
            None => {
                before.push_str(&text);
                continue;
            }
            Some(_) if text.trim_start().starts_with('[') => {
                table = value.to_string();
                table.clone()
            }
            Some(key) => format!("{table}{key}"),
        };
        items.push(Item { name, before: std::mem::take(&mut before), text, value });
    }
    (items, before)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_stay_with_their_items() {
        let old = "# mine\n[p.a] # first\n# who\nuser = 'a#b' # old\nhosts = [\n 'x', # near\n]\n\n# gone\n[p.b]\nuser = 'b'\n# end";
        let new = "[p.a]\nhosts = [\"x\"]\nuser = \"c\"\n\n[p.c]\nuser = \"b\"\n";
        let expected = "# mine\n[p.a] # first\nhosts = [\n 'x', # near\n]\n# who\nuser = \"c\" # old\n\n[p.c]\nuser = \"b\"\n# end\n";
        assert_eq!(carry_over(old, new), expected);
    }
}
