//! Splits the arguments of a dot command into words.

/// Splits text into words without their quotes; `None` if a quote is not closed.
pub(crate) fn split_words(text: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    for c in text.chars() {
        match quote {
            Some(open) if c == open => quote = None,
            Some(_) => word.get_or_insert_default().push(c),
            None if matches!(c, '\'' | '"') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            None if c.is_whitespace() => words.extend(word.take()),
            None => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

/// Expands a leading `~/` to the home directory.
pub(crate) fn expand_home(word: &str) -> String {
    match word.strip_prefix("~/").zip(std::env::home_dir()) {
        Some((rest, home)) => format!("{}/{rest}", home.display()),
        None => word.to_owned(),
    }
}

/// Reads arguments as one path, which may contain unquoted spaces; `None` if there is no word.
pub(crate) fn path_of(arguments: &str) -> Option<String> {
    match split_words(arguments)?.as_slice() {
        [] => None,
        [only] => Some(expand_home(only)),
        _ => Some(expand_home(arguments)),
    }
}
